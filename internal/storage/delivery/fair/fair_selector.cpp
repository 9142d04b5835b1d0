#include "internal/storage/delivery/fair/fair_selector.h"

#include <algorithm>
#include <utility>

#include "internal/storage/delivery/delivery_state.h"

namespace narad::delivery {
namespace {

// From this many gaps between acks on, records go oldest first. kWaitingMessagesMax is the limit,
// so that the acks fit into one call to a follower.
constexpr std::uint64_t kGapsOldestFirst = 1'000'000;
// One consume starts to fetch records from the object store for this many keys.
constexpr std::size_t kParkedKeysMax = 8;
// A table without tenants is dropped after this many leases, or as many as it tracks. That pays
// for building it again.
constexpr std::uint64_t kPlainLeasesMin = 1024;

}  // namespace

FairSelector::FairSelector(DeliveryState& state)
    : state_(state),
      by_offset_(state),
      memory_(state.config.fair_memory),
      scan_advanced_(state.env),
      identifying_(state.env) {
  if (state.opened_with_deliveries)
    inherited_at_ = state.config.idle_since.value_or(state.opened_at);
}

void FairSelector::set_rules(const FairRules& rules) {
  state_.follow_changes();
  if (rules.fair != rules_.fair) forget_log();
  const Nanos before = std::exchange(rules_, rules).interval;
  if (inherited_at_ && before == Nanos(0) && rules.interval > Nanos(0)) {
    first_bucket_ = KeyBucket::emptied(*inherited_at_, rules.interval);
  } else if (before != rules.interval) {
    first_bucket_.adapt(state_.now(), before, rules.interval);
  }
  if (keys_) {
    keys_->advance(state_.now());
    keys_->set_rules(rules, first_bucket_);
  }
  follow_log();
}

void FairSelector::forget_log() {
  drop_table();
  scanned_ = Offset(0);
  ++scans_;
}

void FairSelector::start_table() {
  keys_ = std::make_unique<FairTable>(state_.table, rules_, first_bucket_);
  keys_->advance(state_.now());
  keys_->set_partition_limit(state_.caps.in_flight_max);
  state_.table.report_to(&state_.table_changes);
  KeyScan plain(std::min(state_.table.frontier(), scanned_));
  plain.extend_to(scanned_, Tenant());
  keys_->add(plain);
  table_began_at_ = state_.now();
  plain_leases_ = 0;
}

void FairSelector::drop_table() {
  if (!keys_) return;
  keys_.reset();
  memory_.set(0);
  state_.table.report_to(nullptr);
  state_.table.excuse_acks_ahead();
}

void FairSelector::follow(std::span<const TableChange> changes) {
  if (!keys_ || changes.empty()) return;
  keys_->advance(state_.now());
  keys_->follow(changes);
  count_memory();
}

void FairSelector::note_held(const StoredRecord& record) {
  const TableChange change{TableChange::Kind::resumed, {record.offset, record.offset.next()}};
  follow({&change, 1});
}

std::optional<Nanos> FairSelector::next_timer() const {
  return keys_ ? keys_->next_timer() : std::nullopt;
}

void FairSelector::catch_up() {
  const Nanos now = state_.now();
  state_.table.follow(now, state_.source->bounds());
  state_.follow_changes();
  if (keys_) {
    keys_->advance(now);
    keys_->set_partition_limit(state_.caps.in_flight_max);
    if (keys_->has_tenants()) {
      plain_leases_ = 0;
    } else if (state_.table.frontier() >= scanned_ ||
               (plain_leases_ >= std::max(kPlainLeasesMin, keys_->tracked()) &&
                !keys_->has_debt())) {
      drop_table();
    }
  }
  follow_log();
}

std::uint64_t FairSelector::room() const {
  const std::uint64_t most = state_.caps.in_flight_max;
  return most - std::min(most, state_.table.in_flight());
}

LeaseCaps FairSelector::plain_caps() const {
  LeaseCaps caps = state_.caps;
  caps.in_flight_max = share_of_one_key(caps.in_flight_max);
  return caps;
}

LogBounds FairSelector::scanned_bounds() const {
  LogBounds bounds = state_.source->bounds();
  bounds.hwm = std::min(bounds.hwm, scanned_);
  return bounds;
}

std::optional<ReserveOutcome> FairSelector::blockage() const {
  const LeaseTable& table = state_.table;
  if (table.ack_gaps() >= kWaitingMessagesMax) return ReserveOutcome::ahead_full;
  if (table.delayed() + table.exhausted() >= kWaitingMessagesMax)
    return ReserveOutcome::too_many_wait;
  return std::nullopt;
}

std::uint64_t FairSelector::ready() {
  if (!rules_.fair) return by_offset_.ready();
  want_keys();
  if (!keys_) return state_.table.ready(state_.now(), scanned_bounds(), plain_caps());
  if (blockage()) return best_choice() ? std::min<std::uint64_t>(room(), 1) : 0;
  return std::min(room(), keys_->ready() + (next_to_identify() ? 1 : 0));
}

bool FairSelector::goes_by_offset() const {
  return blockage() || state_.table.ack_gaps() >= kGapsOldestFirst;
}

std::optional<FairTable::Choice> FairSelector::lowest_choice() {
  const auto lowest = keys_->lowest();
  const auto blocked = blockage();
  if (!lowest || !blocked) return lowest;
  LeaseTable& table = state_.table;
  const bool passes =
      lowest->offset == table.frontier() || table.came_back(lowest->offset) ||
      (blocked == ReserveOutcome::ahead_full && lowest->offset == table.lowest_free(scanned_));
  return passes ? lowest : std::nullopt;
}

std::optional<FairTable::Choice> FairSelector::best_choice() {
  if (goes_by_offset()) return lowest_choice();
  std::optional<FairTable::Choice> best;
  for (std::uint8_t priority = kFirstPriority; !best && priority <= kLastPriority; ++priority)
    best = keys_->leader(priority);
  return best;
}

std::optional<FairTable::Choice> FairSelector::next_choice(const FairTerms& terms) {
  const std::uint8_t priority = terms.worst.priority;
  const bool by_offset = goes_by_offset();
  if (terms.turn == FairTerms::Turn::spare && !by_offset) return keys_->due(priority);
  const auto leader = terms.overtakes && !by_offset ? keys_->leader(priority) : best_choice();
  return leader && leader->rank <= terms.worst ? leader : std::nullopt;
}

Result<void> FairSelector::check_fetched() {
  const Offset local = state_.source->bounds().local;
  if (state_.table.frontier() >= local || room() == 0) return ok();
  Result<void> fetched = ok();
  std::vector<std::uint64_t> parked;
  while (parked.size() < kParkedKeysMax) {
    const std::optional<FairTable::Choice> choice = best_choice();
    if (!choice) break;
    fetched = choice->offset < local ? state_.try_prefetch(choice->offset) : ok();
    if (fetched) break;
    keys_->park(parked.emplace_back(choice->tenant.key), true);
  }
  for (const std::uint64_t key : parked) keys_->park(key, false);
  return fetched ? ok() : Result<void>(state_.read_error(fetched.error()));
}

FairOffer FairSelector::offer() {
  using std::chrono::microseconds;
  catch_up();
  FairOffer offer{.has_tenants = keys_ && keys_->has_tenants()};
  const auto set_leader = [&](FairRank rank, std::optional<Nanos> served_at) {
    FairOffer::Line& line = offer.lines[rank.priority];
    line.partitions = 1;
    line.leases = rank.leases;
    line.idle = served_at
                    ? duration_cast<microseconds>(std::max(state_.now() - *served_at, Nanos(0)))
                    : microseconds::max();
  };
  if (!keys_) {
    const auto held = static_cast<std::uint32_t>(state_.table.in_flight());
    const bool waits = state_.table.ready(state_.now(), scanned_bounds(), plain_caps()) > 0;
    offer.lines[kDefaultPriority] = {.keys = waits ? 1U : 0U, .held = held};
    if (waits) set_leader({kDefaultPriority, held}, plain_served_at_);
    return offer;
  }
  const bool by_offset = goes_by_offset();
  const auto lowest = by_offset ? lowest_choice() : std::nullopt;
  for (std::uint8_t priority = kFirstPriority; priority <= kLastPriority; ++priority) {
    const auto leader = by_offset ? lowest : keys_->leader(priority);
    offer.lines[priority] = keys_->line(priority);
    if (leader && leader->rank.priority == priority && room() > 0) {
      set_leader(leader->rank, leader->served_at);
    } else {
      offer.lines[priority].keys = 0;
    }
  }
  return offer;
}

ReserveOutcome FairSelector::select(const ConsumeOptions& options, Selection& out) {
  if (!rules_.fair) return by_offset_.select(options, out);
  catch_up();
  // Only the table knows debts.
  if (!keys_ && (options.fair.overtakes || options.fair.is_spare())) start_table();
  const ReserveOutcome outcome = keys_ ? select_by_key(options, out) : select_plain(options, out);
  if (out.leases.empty() && outcome == ReserveOutcome::all_reserved && !has_memory() &&
      unscanned() > 0)
    out.limits |= static_cast<DeliveryLimits>(DeliveryLimit::waiting);
  return outcome;
}

ReserveOutcome FairSelector::select_plain(const ConsumeOptions& options, Selection& out) {
  const FairRank worst = options.fair.worst;
  const std::uint64_t held = state_.table.in_flight();
  std::uint64_t count = options.records_max;
  if (FairRank{kDefaultPriority, static_cast<std::uint32_t>(held)} > worst)
    return ReserveOutcome::all_reserved;
  if (worst.priority == kDefaultPriority) count = std::min(count, worst.leases - held + 1);
  const ReserveOutcome outcome = state_.table.reserve(state_.now(), scanned_bounds(), plain_caps(),
                                                      options.visibility, count, out.leases);
  if (!out.leases.empty()) plain_served_at_ = state_.now();
  return outcome;
}

ReserveOutcome FairSelector::select_by_key(const ConsumeOptions& options, Selection& out) {
  const std::uint64_t count = std::min<std::uint64_t>(room(), options.records_max);
  if (count == 0) return ReserveOutcome::cap;
  const Nanos expiry = state_.now() + options.visibility;
  const Offset local = state_.source->bounds().local;
  std::vector<std::uint64_t> parked;
  const FairTerms& terms = options.fair;
  const bool is_spare = terms.turn == FairTerms::Turn::spare;
  // A key that waits for the object store holds up no other.
  const auto next_fetched = [&]() -> std::optional<FairTable::Choice> {
    while (parked.size() <= kParkedKeysMax) {
      const std::optional<FairTable::Choice> choice = next_choice(terms);
      const auto fetched =
          choice && choice->offset < local ? state_.try_prefetch(choice->offset) : ok();
      if (fetched) return choice;
      out.obstacle = state_.read_error(fetched.error());
      keys_->park(parked.emplace_back(choice->tenant.key), true);
    }
    return std::nullopt;
  };
  out.keeps_order = true;
  keys_->set_elsewhere(options.elsewhere);
  for (std::uint64_t turn = 0; turn < count; ++turn) {
    if (is_spare) keys_->count_spare_turn(terms.worst.priority);
    if (const std::optional<FairTable::Choice> choice = next_fetched()) {
      keys_->lease(*choice, {choice->rank > terms.worst, terms.overtakes}, expiry, out.leases);
    } else if (!is_spare) {
      break;
    }
  }
  for (const std::uint64_t key : parked) keys_->park(key, false);
  plain_leases_ += out.leases.size();
  count_memory();
  // Tokens may have replaced the leased records in ready(), and must wake further waiters.
  state_.offered -= std::min<std::uint64_t>(state_.offered, out.leases.size());
  if (!out.leases.empty()) return ReserveOutcome::leased;
  out.limits = keys_->limits();
  return blockage().value_or(ReserveOutcome::all_reserved);
}

}  // namespace narad::delivery
