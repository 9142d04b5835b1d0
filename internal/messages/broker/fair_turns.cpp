#include "internal/messages/broker/fair_turns.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace narad::broker {
namespace {

constexpr std::uint32_t kKeysMax = 1 << 16;  // more than any batch

std::uint32_t capped(std::uint64_t number) {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(number, UINT32_MAX));
}

// REQUIRES: the source has a message.
FairRank rank_of(const FairTurns::Source& source) {
  FairRank rank = source.offer.next.value_or(FairRank());
  if (source.attended) rank.leases = capped(std::uint64_t{rank.leases} * 3 / 2);
  return rank;
}

// Likewise, an owner with consumers must have kept its key waiting clearly longer.
std::chrono::microseconds idle_of(const FairTurns::Source& source) {
  const std::chrono::microseconds idle = source.offer.idle;
  if (!source.attended || idle == std::chrono::microseconds::max()) return idle;
  return idle / 3 * 2 - std::chrono::milliseconds(2);
}

}  // namespace

bool is_better(const FairOffer& a, const FairOffer& b) {
  return a.next && (!b.next || std::tie(*a.next, b.idle) < std::tie(*b.next, a.idle));
}

void add_offer(FairOffer& all, const FairOffer& more) {
  const bool has_tenants = all.has_tenants || more.has_tenants;
  if (is_better(more, all)) all = more;
  all.has_tenants = has_tenants;
}

FairTurns::Served FairTurns::served(const Source& source) const {
  const auto found = served_.find(source.id);
  return found == served_.end() ? Served() : found->second;
}

std::optional<FairTurns::Turn> FairTurns::choose(std::span<const Source> sources,
                                                 const Request& request) {
  const auto claim = [this](const Source& source) {
    return std::tuple(rank_of(source), -idle_of(source), source.attended, served(source).by_rank);
  };
  const auto goes_before = [&claim](const Source& a, const Source* b) {
    return b == nullptr || claim(a) < claim(*b);
  };
  const Source* best = nullptr;
  const Source* second = nullptr;
  const Source* by_age = nullptr;
  std::uint64_t keys = 0;
  for (const Source& source : sources) {
    if (!source.offer.next) continue;
    keys += served(source).keys;
    if (!source.attended && (by_age == nullptr || served(source).by_age < served(*by_age).by_age))
      by_age = &source;
    if (goes_before(source, best)) {
      second = std::exchange(best, &source);
    } else if (goes_before(source, second)) {
      second = &source;
    }
  }
  if (best == nullptr) return std::nullopt;
  if (request.terms.oldest_first)
    return Turn{(by_age != nullptr ? by_age : best)->id, request.terms, request.room};
  if (rank_of(*best) > request.terms.worst) return std::nullopt;
  Turn turn{best->id, request.terms, request.room};
  if (second == nullptr) return turn;
  turn.counts = request.terms == FairTerms();
  const std::uint32_t owed = capped(ranked_leases_ / (kOldestEvery - 1));
  if (turn.counts && owed > 0 && by_age != nullptr) {
    ranked_leases_ %= kOldestEvery - 1;
    served_[by_age->id].by_age = ++turns_;
    return Turn{by_age->id, {rank_of(*best), true}, std::min(owed, request.room), true};
  }
  if (turn.counts && std::exchange(served_[best->id].missed_by_age, false))
    return Turn{best->id, {best->offer.next.value_or(FairRank()), true}, 1, true, 0, true};
  // Each key may take its share of a batch at once, which keeps the calls few.
  FairRank worst = rank_of(*second);
  worst.leases = capped(worst.leases + (request.max - 1) / std::max<std::uint64_t>(keys, 1));
  turn.terms.worst = std::min(worst, request.terms.worst);
  if (const FairRank first = best->offer.next.value_or(FairRank());
      first.priority == turn.terms.worst.priority && first <= turn.terms.worst)
    turn.depth = capped(std::uint64_t{turn.terms.worst.leases} - first.leases + 1);
  return turn;
}

void FairTurns::on_leased(const Turn& turn, std::uint32_t leases) {
  if (turn.is_late) return;
  Served& source = served_[turn.id];
  if (!turn.terms.oldest_first) {
    source.by_rank = ++turns_;
  } else if (leases > 0 || turn.counts) {  // otherwise the next source takes this turn
    source.by_age = ++turns_;
    source.missed_by_age = leases == 0;
  }
  if (turn.depth > 0 && leases > 0) {
    const std::uint32_t keys = (leases - 1) / turn.depth + 1;
    // A turn that fills the batch shows only a lower limit. The next one is then made shorter.
    source.keys = leases < turn.max ? keys : std::min(2 * std::max(source.keys, keys), kKeysMax);
  }
  if (turn.counts && !turn.terms.oldest_first) ranked_leases_ += leases;
}

}  // namespace narad::broker
