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
  if (state.opened_with_deliveries) inherited_at_ = state.opened_at;
}

void FairSelector::set_rules(const FairRules& rules) {
  state_.follow_changes();
  if (rules.fair != rules_.fair) forget_log();
  rules_ = rules;
  first_bucket_ = inherited_at_ && rules.interval > Nanos(0)
                      ? KeyBucket::emptied(*inherited_at_, rules.interval)
                      : KeyBucket();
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
  keys_->keep_order(state_.caps.in_flight_max == 1);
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
    keys_->keep_order(state_.caps.in_flight_max == 1);
    if (keys_->has_tenants()) {
      plain_leases_ = 0;
    } else if (state_.table.frontier() >= scanned_ ||
               plain_leases_ >= std::max(kPlainLeasesMin, keys_->tracked())) {
      drop_table();
    }
  }
  follow_log();
}

std::uint64_t FairSelector::room() const {
  const std::uint64_t most = state_.caps.in_flight_max;
  return most - std::min(most, state_.table.in_flight());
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
  if (!keys_) return state_.table.ready(state_.now(), scanned_bounds(), state_.caps);
  if (blockage()) return best_choice() ? std::min<std::uint64_t>(room(), 1) : 0;
  return std::min(room(), keys_->ready() + (next_to_identify() ? 1 : 0));
}

bool FairSelector::goes_by_offset() const {
  return blockage() || state_.table.ack_gaps() >= kGapsOldestFirst;
}

std::optional<FairTable::Choice> FairSelector::best_choice() {
  if (!goes_by_offset()) return keys_->best();
  const auto lowest = keys_->lowest();
  const auto blocked = blockage();
  if (!lowest || !blocked) return lowest;
  LeaseTable& table = state_.table;
  const bool passes =
      lowest->offset == table.frontier() || table.came_back(lowest->offset) ||
      (blocked == ReserveOutcome::ahead_full && lowest->offset == table.lowest_free(scanned_));
  return passes ? lowest : std::nullopt;
}

std::optional<FairTable::Choice> FairSelector::next_choice(const FairTerms& terms, bool by_age) {
  const auto best = best_choice();
  if (!best) return std::nullopt;
  const auto allowed = best->rank <= terms.worst ? best : std::nullopt;
  if (!by_age) return allowed;
  if (goes_by_offset()) return best;
  const auto oldest = allowed ? keys_->oldest(best->rank.leases, best->tenant.key)
                              : keys_->oldest(terms.worst.leases, std::nullopt);
  // The search may have changed the best choice.
  return oldest ? oldest : next_choice(terms, false);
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
  catch_up();
  FairOffer offer{.has_tenants = keys_ != nullptr};
  std::optional<Nanos> served_at = plain_served_at_;
  if (!keys_) {
    if (state_.table.ready(state_.now(), scanned_bounds(), state_.caps) == 0) return offer;
    offer.next = {kDefaultPriority, static_cast<std::uint32_t>(state_.table.in_flight())};
  } else if (const auto choice = room() > 0 ? best_choice() : std::nullopt) {
    offer.next = choice->rank;
    served_at = choice->served_at;
  } else {
    return offer;
  }
  using std::chrono::microseconds;
  offer.idle = served_at
                   ? duration_cast<microseconds>(std::max(state_.now() - *served_at, Nanos(0)))
                   : microseconds::max();
  return offer;
}

ReserveOutcome FairSelector::select(const ConsumeOptions& options, Selection& out) {
  if (!rules_.fair) return by_offset_.select(options, out);
  catch_up();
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
  if (worst.priority <= kDefaultPriority) {
    const bool has_turn = worst.priority == kDefaultPriority;
    const std::uint64_t most = has_turn ? worst.leases : worst.leases / 2;
    if ((!has_turn && !options.fair.oldest_first) || held > most)
      return ReserveOutcome::all_reserved;
    count = std::min(count, most - held + 1);
  }
  const ReserveOutcome outcome = state_.table.reserve(state_.now(), scanned_bounds(), state_.caps,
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
  const bool counts_turns = options.fair == FairTerms();
  out.keeps_order = true;
  while (out.leases.size() < count && parked.size() <= kParkedKeysMax) {
    const bool by_age =
        counts_turns ? !out.obstacle && keys_->is_turn_of_oldest() : options.fair.oldest_first;
    const std::optional<FairTable::Choice> choice = next_choice(options.fair, by_age);
    if (!choice) break;
    // A key that waits for the object store holds up no other.
    if (const auto fetched = choice->offset < local ? state_.try_prefetch(choice->offset) : ok();
        !fetched) {
      out.obstacle = state_.read_error(fetched.error());
      // The key may still have a better priority on the disk, for which waiters have been woken.
      if (!counts_turns || !by_age) keys_->park(parked.emplace_back(choice->tenant.key), true);
      continue;
    }
    keys_->lease(*choice, expiry, out.leases);
    if (counts_turns) keys_->count_turn(choice->offset, by_age);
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
