#include "internal/messages/broker/fair_turns.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "pkg/base/assert.h"

namespace narad::broker {
namespace {

constexpr std::uint32_t kKeysMax = 1 << 16;  // more than any batch
// A rotation advances this far while each partition gets one spare turn.
constexpr std::uint64_t kRoundLength = 1U << 16U;

std::uint32_t capped(std::uint64_t number) {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(number, UINT32_MAX));
}

// Returns the leases that a worse priority needs to keep up a tenth of the deliveries.
std::uint32_t free_debt(const FairOffer& all, std::uint8_t leader) {
  return all.lines[leader].held / (kSpareEvery - 1);
}

// The leader of a source, under some terms.
struct Claim {
  FairRank rank;
  std::chrono::microseconds idle;
};

std::optional<Claim> claim_of(const FairTurns::Source& source, const FairTerms& terms) {
  const std::uint8_t priority =
      terms.overtakes ? terms.worst.priority : source.offer.next().value_or(FairRank()).priority;
  const FairOffer::Line& line = source.offer.lines[priority];
  if (!line.waits()) return std::nullopt;
  Claim claim{{priority, line.leases}, line.idle};
  if (!source.attended) return claim;
  // An owner with consumers must have clearly fewer leases, or have waited clearly longer.
  claim.rank.leases = capped(std::uint64_t{line.leases} * 3 / 2);
  if (line.idle != std::chrono::microseconds::max())
    claim.idle = line.idle / 3 * 2 - std::chrono::milliseconds(2);
  return claim;
}

}  // namespace

void add_offer(FairOffer& all, const FairOffer& more) {
  all.has_tenants = all.has_tenants || more.has_tenants;
  for (unsigned priority = kFirstPriority; priority <= kLastPriority; ++priority) {
    FairOffer::Line& sum = all.lines[priority];
    const FairOffer::Line& line = more.lines[priority];
    if (line.waits() &&
        (!sum.waits() || std::tie(line.leases, sum.idle) < std::tie(sum.leases, line.idle))) {
      sum.leases = line.leases;
      sum.idle = line.idle;
    }
    sum.partitions += line.partitions;
    sum.keys += line.keys;
    sum.held += line.held;
    sum.debt += line.debt;
  }
}

std::uint32_t FairTurns::SpareCount::for_leader(std::uint32_t room, std::uint32_t least) const {
  const std::int64_t spare = std::max<std::int64_t>(leases + room, 0) / kSpareEvery;
  if (spare < least) return room;
  return room - static_cast<std::uint32_t>(std::min<std::int64_t>(spare, room));
}

std::uint32_t FairTurns::SpareCount::take(std::uint32_t room, std::uint32_t least) {
  if (leases / (kSpareEvery - 1) < least) return 0;
  const std::int64_t spare = std::min<std::int64_t>(leases / (kSpareEvery - 1), room);
  leases -= spare * kSpareEvery;
  return static_cast<std::uint32_t>(spare);
}

FairOffer FairTurns::Turn::offer_after(const FairOffer& before, FairOffer now,
                                       std::uint32_t leases) const {
  if (leases > 0 || terms.is_spare()) return now;
  if (!terms.overtakes) return now.next() <= before.next() ? FairOffer() : now;
  now.lines[terms.worst.priority].partitions = now.lines[terms.worst.priority].keys = 0;
  return now;
}

std::optional<FairTurns::Turn> FairTurns::choose(std::span<const Source> sources,
                                                 const Request& request) {
  NARAD_ASSERT(request.room > 0 && request.max > 0);
  if (request.terms.turn == FairTerms::Turn::leader) return leader_turn(sources, request);
  if (request.terms.turn == FairTerms::Turn::spare)
    return spare_turn(sources, request.terms, request.room);
  FairOffer all;
  for (const Source& source : sources) add_offer(all, source.offer);
  const std::optional<FairRank> best = all.next();
  if (!best || *best > request.terms.worst) return std::nullopt;
  std::optional<Turn> turn = apply_rule(sources, all, *best, request);
  if (turn) turn->counts = true;
  return turn;
}

std::optional<FairTurns::Turn> FairTurns::apply_rule(std::span<const Source> sources,
                                                     const FairOffer& all, FairRank best,
                                                     const Request& request) {
  const auto [priority, max] = choose_priority(all, best.priority, request);
  const bool overtakes = priority != best.priority;
  const FairOffer::Line& line = all.lines[priority];
  const std::uint32_t spare = lines_[priority].among_keys.take(max);
  const FairRank worst = overtakes ? FairTerms().worst : request.terms.worst;
  std::optional<Turn> turn;
  if (spare > 0 && line.keys > 1) {
    turn = spare_turn(sources, {{priority, line.leases}, FairTerms::Turn::spare, overtakes}, spare);
  }
  const FairTerms terms{std::min(worst, {priority, UINT32_MAX}), FairTerms::Turn::leader,
                        overtakes};
  if (!turn) turn = leader_turn(sources, {terms, request.max, max});
  if (!turn) return turn;
  NARAD_ASSERT(!overtakes || turn->max <= lines_[priority].granted, "only a spare turn overtakes");
  if (overtakes) lines_[priority].granted -= turn->max;
  ++among_priorities_.leases;  // concurrent requests must not wait for the response
  if (request.room == request.max) in_batch_ = 0;
  return turn;
}

FairTurns::Share FairTurns::choose_priority(const FairOffer& all, std::uint8_t leader,
                                            const Request& request) {
  bool is_contested = false;
  std::uint32_t debt = 0;  // the highest of the contesting priorities
  for (unsigned priority = kFirstPriority; priority <= kLastPriority; ++priority) {
    const bool contests = priority > leader && all.lines[priority].waits();
    Line& line = lines_[priority];
    if (!contests) line.granted = std::min(line.granted, priority > leader ? 1U : 0U);
    line.is_pending = line.is_pending || contests;
    is_contested = is_contested || contests;
    if (contests) debt = std::max(debt, all.lines[priority].debt);
  }
  // A worker may run its batch in sequence, so one slow job in each batch would stop them all. The
  // spare turns that the pool can afford therefore go into one batch.
  const std::uint32_t free = free_debt(all, leader);
  const std::uint32_t burst = std::clamp(free, 1U, request.max);
  // While an earlier burst is running, most turns of the next one would find no priority due. They
  // wait for up to three bursts, so that those of several nodes follow each other.
  const std::uint32_t least = std::clamp(debt > free / 2 ? 3 * free : free, 1U, request.max);
  // A batch takes its spare turns last, when the leader's leases in it offset the others' debts.
  const std::uint32_t room = request.room;
  if (!is_contested || room == request.max || among_priorities_.for_leader(room, least) == 0) {
    const std::uint32_t most = is_contested ? std::min(room, burst) : room;
    for (std::uint32_t left = among_priorities_.take(most, least); left > 0; --left)
      grant_spare_turn(all, leader);
  }
  for (std::uint8_t priority = leader; priority <= kLastPriority; ++priority) {
    if (lines_[priority].granted > 0 && all.lines[priority].waits())
      return {priority, std::min(lines_[priority].granted, room)};
  }
  return {leader, is_contested ? std::max(among_priorities_.for_leader(room, least), 1U) : room};
}

void FairTurns::grant_spare_turn(const FairOffer& all, std::uint8_t leader) {
  const std::uint64_t free = free_debt(all, leader);
  std::uint64_t earliest = ++spare_turns_ + 1, place = 0;
  Line* winner = nullptr;
  for (unsigned priority = leader + 1U; priority <= kLastPriority; ++priority) {
    Line& line = lines_[priority];
    if (!all.lines[priority].waits() && !line.is_pending) line.last = spare_turns_;
    if (!all.lines[priority].waits() && (!line.is_pending || line.granted > 0)) continue;
    const std::uint64_t debt = std::uint64_t{all.lines[priority].debt} + line.granted;
    const std::uint64_t due = due_turn(line.last, debt - std::min(debt, free), ++place);
    if (due >= earliest) continue;
    earliest = due;
    winner = &line;
  }
  if (winner == nullptr) return;
  winner->last = spare_turns_;
  ++winner->granted;
}

std::optional<FairTurns::Turn> FairTurns::leader_turn(std::span<const Source> sources,
                                                      const Request& request) {
  using Order = std::tuple<FairRank, std::chrono::microseconds, bool, std::uint64_t>;
  const Source* best = nullptr;
  std::optional<Order> first, second;
  std::uint64_t keys = 0;
  for (const Source& source : sources) {
    const std::optional<Claim> claim = claim_of(source, request.terms);
    if (!claim) continue;
    const Served& served = served_[source.id];
    keys += served.keys;
    const Order order(claim->rank, -claim->idle, source.attended, served.by_rank);
    if (!first || order < *first) {
      second = std::exchange(first, order);
      best = &source;
    } else if (!second || order < *second) {
      second = order;
    }
  }
  if (!first || std::get<0>(*first) > request.terms.worst) return std::nullopt;
  Turn turn{best->id, request.terms, request.room};
  if (!second) return turn;
  // Each key may take its share of a batch at once, which keeps the calls few.
  FairRank worst = std::get<0>(*second);
  worst.leases = capped(worst.leases + (request.max - 1) / std::max<std::uint64_t>(keys, 1));
  turn.terms.worst = worst = std::min(worst, request.terms.worst);
  const std::uint8_t priority = std::get<0>(*first).priority;
  if (priority == worst.priority && worst.leases != UINT32_MAX)
    turn.depth = worst.leases - best->offer.lines[priority].leases + 1;
  return turn;
}

// Each source gets its turns by the number of its partitions. One that begins to wait joins the
// present round, so it cannot make up for the turns that it has missed.
std::optional<FairTurns::Turn> FairTurns::spare_turn(std::span<const Source> sources,
                                                     FairTerms terms, std::uint32_t max) {
  const std::uint8_t priority = terms.worst.priority;
  std::optional<Turn> turn;
  std::uint64_t* earliest = nullptr;
  std::uint32_t partitions = 1;
  for (const Source& source : sources) {
    const std::uint32_t waiting = terms.turn == FairTerms::Turn::spare
                                      ? source.offer.lines[priority].partitions
                                      : static_cast<std::uint32_t>(source.offer.next().has_value());
    if (waiting == 0 || source.attended) continue;
    std::uint64_t& round = served_[source.id].round[priority];
    if (earliest != nullptr && round >= *earliest) continue;
    turn = Turn{source.id, terms, max};
    earliest = &round;
    partitions = waiting;
  }
  if (!turn) return turn;
  lines_[priority].round = std::max(lines_[priority].round, *earliest);
  *earliest = lines_[priority].round + max * kRoundLength / partitions;
  return turn;
}

void FairTurns::on_leased(const Turn& turn, std::uint32_t leases) {
  Served& source = served_[turn.id];
  if (!turn.terms.is_spare()) source.by_rank = ++turns_;
  if (turn.depth > 0 && leases > 0) {
    const std::uint32_t keys = (leases - 1) / turn.depth + 1;
    // A turn that fills the batch shows only a lower limit. The next one is then made shorter.
    source.keys = leases < turn.max ? keys : std::min(2 * std::max(source.keys, keys), kKeysMax);
  }
  if (!turn.counts) return;
  Line& line = lines_[turn.terms.worst.priority];
  line.among_keys.leases += leases;
  if (turn.terms.turn < FairTerms::Turn::leader) return;
  among_priorities_.leases += std::int64_t{leases} - 1;
  in_batch_ += leases;
  // A source that refuses costs one turn, so that it is not asked for ever.
  const std::uint32_t used = std::clamp(leases, turn.terms.is_spare() ? 0U : 1U, turn.max);
  if (turn.terms.overtakes) line.granted += turn.max - used;
  if (leases == 0) return;
  line.last = spare_turns_;
  line.is_pending = false;
  line.at_end += leases;
  for (Line& each : lines_.each) each.at_end = turn.terms.overtakes ? each.at_end : 0;
}

// The spare turns are the last of a batch, so they would be lost each time.
void FairTurns::on_cut(std::size_t leases) {
  auto left =
      static_cast<std::uint32_t>(std::min<std::size_t>(leases, std::exchange(in_batch_, 0)));
  among_priorities_.leases -= left;
  for (Line& line : lines_.each | std::views::reverse) {
    const std::uint32_t lost = std::min(left, std::exchange(line.at_end, 0));
    line.granted += lost;
    left -= lost;
  }
}

}  // namespace narad::broker
