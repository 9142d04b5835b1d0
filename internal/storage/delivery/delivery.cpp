#include "internal/storage/delivery/delivery.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "internal/core/model/clock_setback.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/storage/delivery/delivery_state.h"
#include "internal/storage/delivery/fair/fair_selector.h"
#include "internal/storage/delivery/journal/aged_leases.h"
#include "internal/storage/delivery/ordered/key_selector.h"
#include "internal/storage/delivery/stored_state.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::delivery {
namespace {

// While records are delayed, the wall clock is checked for steps this often.
constexpr Nanos kClockCheck = std::chrono::seconds(5);

Task<void> watch_commits(DeliveryState& me) {
  for (;;) {
    co_await me.source->committed().wait();
    me.follow_absent();
    me.selector->follow_log();
    me.offer_and_arm();
  }
}

Task<void> expire_leases(DeliveryState& me) {
  for (;;) {
    std::optional<Nanos> next = me.next_timer();
    if (next || me.stored_leases->watches_clock())
      next = std::min(next.value_or(DeliveryState::kNever), me.now() + kClockCheck);
    me.armed = next.value_or(DeliveryState::kNever);
    if (!next) {
      co_await me.lease_added.wait();
    } else if (*next > me.now()) {
      co_await me.lease_added.wait_for(*next - me.now());
    }
    if (me.table.delayed() > 0 || me.stored_leases->watches_clock()) me.follow_clock();
    me.table.expire(me.now());
    if (me.fair_selector != nullptr) me.fair_selector->catch_up();
    me.offer();
  }
}

// Releases up to 0.13.0 stored waits of up to a year if their clock had been slow.
Task<void> check_longest_delay(DeliveryState& me) {
  std::pair<Offset, Nanos> longest{Offset(0), Nanos(0)};
  for (const auto& delay : me.table.first_delays()) {
    if (delay.second > longest.second && delay.first >= me.source->bounds().local) longest = delay;
  }
  if (longest.second <= me.now() + kRedeliveryDelayMax) co_return;
  const auto read = co_await me.source->read(longest.first, 1, 0);
  if (!read || read.value().records.empty()) co_return;
  const Nanos due = me.wait_of(read.value().records.front()).value_or(me.now());
  if (due + std::chrono::minutes(1) >= longest.second) co_return;
  me.history.steps().forget_delays(me.now());
  me.offer_and_arm();
}

struct LoadedFiles {
  ConsumerFiles::Opened acks;
  LoadedHistory history;
  DecodedLeases leases;
};

Result<LoadedFiles> load_files(FileSystem& fs, const std::string& directory, std::uint64_t identity,
                               Offset hwm, UnixMillis now, const ClockSetback& setback) {
  NARAD_TRY(auto acks, ConsumerFiles::open(fs, directory, identity, hwm));
  NARAD_TRY(auto history, load_history(fs, directory, identity, hwm, now));
  if (history.read_error) {
    return history.read_error->with_context(
        "cannot read the delivery counts (the next request tries again; if the file stays "
        "unreadable, move it away to reset the counts)");
  }
  NARAD_TRY(auto leases, load_leases(fs, directory, identity, hwm));
  merge_waits(history, leases.state, setback, now);
  return LoadedFiles{std::move(acks), std::move(history), std::move(leases)};
}

void resume_leases(DeliveryState& me, const DecodedLeases& stored) {
  // These are in the journal already, so the table reports only what comes after them.
  me.adopt(stored.state.positions);
  me.follow_absent();
  if (!stored.state.dues.empty()) me.history.forget_file();
  if (me.config.ordered) {
    auto by_key = std::make_unique<KeySelector>(me);
    auto committed = std::make_unique<CommittedLeases>(me, stored.version, by_key->keys());
    me.committed_leases = committed.get();
    me.stored_leases = std::move(committed);
    me.selector = std::move(by_key);
  } else {
    me.stored_leases = std::make_unique<AgedLeases>(me, stored.version);
    me.selector = std::make_unique<OffsetSelector>(me);
  }
  me.table.set_rules({0, me.config.backoff, me.config.exact_visibility});
  me.stored_leases->start(stored);
  me.opened_with_deliveries = me.table.fresh() > Offset(0) || me.table.acked_ahead() > 0;
}

}  // namespace

// ---- opening and closing ------------------------------------------------------------------

Task<Result<std::shared_ptr<Delivery>>> Delivery::open(Env& env, DeliveryConfig config,
                                                       std::shared_ptr<RecordSource> source) {
  FileSystem* fs = &env.fs;
  const Offset hwm = source->bounds().hwm;
  const UnixMillis now = env.clock.wall_millis();
  const ClockSteps::Reading read{env.clock.mono(), std::chrono::milliseconds(now.value())};
  auto job = [fs, directory = config.directory, identity = config.identity, hwm, now,
              setback = source->setback()] {
    return load_files(*fs, directory, identity, hwm, now, setback);
  };
  auto result = co_await blocking(env, "open consumer state", std::move(job));
  if (!result) co_return result.error().with_context(to_string(config.partition));
  ConsumerFiles::Opened opened = std::move(result.value().acks);

  const ConsumerStateReport report = std::move(opened.report);
  for (const std::string& problem : report.unreadable) {
    // Operator: Some messages may be delivered again. Check the disk.
    NARAD_LOG_WARN(env.log, "consumer state is damaged or incomplete",
                   {"topic", config.partition.topic}, {"partition", config.partition.partition},
                   {"problem", problem});
  }
  if (!report.torn.empty()) {
    NARAD_LOG_INFO(env.log, "consumer state ends in an unfinished write",
                   {"topic", config.partition.topic}, {"partition", config.partition.partition},
                   {"what", report.torn});
  }
  if (report.clamped) {
    // Operator: The disk has lost data. Some messages may be delivered again. Check the disk.
    NARAD_LOG_WARN(env.log, "consumer positions above the high watermark were discarded",
                   {"topic", config.partition.topic}, {"partition", config.partition.partition},
                   {"frontier", report.frontier_before}, {"hwm", hwm});
  }
  const LoadedHistory& history = result.value().history;
  auto state = std::make_unique<DeliveryState>(env, std::move(config), std::move(source),
                                               std::move(opened), history, read);
  DeliveryState& me = *state;
  me.counters.state_unreadable_total = report.unreadable.size() + (history.problem.empty() ? 0 : 1);
  resume_leases(me, result.value().leases);
  for (const auto& [offset, ago_ms] : history.ended_ms_ago) {
    const auto ago =
        std::min<std::uint64_t>(ago_ms, static_cast<std::uint64_t>(kMessageDelayMax.count()));
    if (offset < hwm) me.table.note_ended_wait(offset, read.mono - std::chrono::milliseconds(ago));
  }
  std::shared_ptr<Delivery> out(new Delivery(std::move(state)));
  me.tasks.spawn("delivery: save", me.acks.run());
  me.tasks.spawn("delivery: save counts", me.history.run());
  me.tasks.spawn("delivery: expire", expire_leases(me));
  if (me.table.delayed() > 0) me.tasks.spawn("delivery: check delays", check_longest_delay(me));
  me.tasks.spawn("delivery: watch commits", watch_commits(me));
  co_return out;
}

Delivery::Delivery(std::unique_ptr<DeliveryState> state)
    : state_(std::move(state)), waiters_(state_->waiters) {}

Delivery::~Delivery() = default;  // ~TaskGroup asserts that close() was called

Task<Result<void>> Delivery::close() {
  auto self = shared_from_this();
  DeliveryState& me = *state_;
  me.closing = true;
  wake_all();
  me.leases_ended.notify_all();
  me.fetch_ended.notify_all();
  // The last writes wait until no running call could still settle a record.
  while (me.calls > 0) co_await me.call_ended.wait();
  me.table.suspend_expiry(me.now());  // so that all the files agree
  me.acks.close();
  me.history.close();
  const Result<void> counted = co_await me.history.closed();
  const Result<void> saved = co_await me.acks.closed();
  co_await me.stored_leases->close(counted && saved);
  co_await me.tasks.stop();
  co_return saved;
}

// ---- storing ------------------------------------------------------------------------------

Task<Result<void>> Delivery::flush() {
  auto self = shared_from_this();
  co_return co_await state_->acks.flush();
}

Task<Result<void>> Delivery::flush_history() {
  auto self = shared_from_this();
  // The journal of leases has had the changes to single records for itself so far.
  state_->history.note_unsaved();
  state_->note_change();
  const Result<void> saved = co_await state_->history.flush();
  if (saved && !state_->closing) co_return ok();
  co_return Error(Errc::unavailable, cat("the due times of ", to_string(state_->config.partition),
                                         " cannot be stored; the owner's log says why"));
}

void Delivery::rewrite() {
  DeliveryState& me = *state_;
  if (me.closing) return;
  me.acks.rewrite();
  me.history.rewrite();
  if (me.stored_leases->journal().is_in_use()) me.stored_leases->journal().rewrite();
  me.note_change();
}

StoredLeases& Delivery::stored_leases() { return *state_->stored_leases; }

// ---- waiting ------------------------------------------------------------------------------

Task<void> Delivery::wait_for_fetch(Deadline deadline) {
  auto self = shared_from_this();
  if (!state_->closing) (void)co_await state_->fetch_ended.wait_for(deadline.left(state_->env));
}

Task<bool> Delivery::wait_for_messages(LeaseCaps caps, Deadline deadline) {
  auto self = shared_from_this();
  DeliveryState& me = *state_;
  Waiters::Ticket ticket(me.env, waiters_);
  for (;;) {
    if (me.closing) co_return false;
    me.caps = caps;
    if (me.selector->ready() > 0) {
      ticket.used();
      co_return true;
    }
    if (!co_await ticket.wait(deadline)) co_return false;
  }
}

Task<bool> Delivery::wait_for_leases(Deadline deadline) {
  auto self = shared_from_this();
  DeliveryState& me = *state_;
  if (me.config.ordered) co_return true;
  me.waits_for_leases_until = deadline.at();
  for (;; co_await me.leases_ended.wait_for(deadline.left(me.env))) {
    me.table.expire(me.now());
    if (!me.table.has_leases() || me.closing || deadline.passed(me.env)) break;
  }
  me.waits_for_leases_until = Nanos::min();
  co_return !me.table.has_leases();
}

bool Delivery::waits_for_leases() const { return state_->now() < state_->waits_for_leases_until; }

void Delivery::wake_all() {
  state_->waiters->wake_all(false);
  if (const auto& topic = state_->config.topic_waiters) topic->wake_all(false);
}

// ---- settling -----------------------------------------------------------------------------

std::vector<SettleStatus> Delivery::settle_many(Settlement how, const std::vector<Lease>& leases,
                                                Nanos visibility) {
  DeliveryState& me = *state_;
  std::vector<SettleStatus> out;
  out.reserve(leases.size());
  const Nanos at = me.now();
  for (const Lease& lease : leases) out.push_back(me.settle(how, lease, visibility, at));
  me.offer_and_arm();
  return out;
}

SettleStatus Delivery::ack(Lease lease) {
  const SettleStatus status = state_->settle(SettleMode::ack, lease, Nanos(0), state_->now());
  state_->offer_and_arm();
  return status;
}

SettleStatus Delivery::extend(Lease lease, Nanos visibility) {
  const SettleStatus status = state_->set_lease_length(lease, visibility);
  state_->offer_and_arm();
  return status;
}

SettleStatus Delivery::nack(Lease lease) {
  const SettleStatus status = state_->settle(SettleMode::nack, lease, Nanos(0), state_->now());
  state_->offer_and_arm();
  return status;
}

SettleStatus Delivery::settle_late(SettleMode mode, Lease lease, Nanos visibility) {
  DeliveryState& me = *state_;
  if (me.closing || lease.offset >= me.source->bounds().hwm) return SettleStatus::stale;
  const bool ack = mode == SettleMode::ack;
  // Its key may have another holder.
  if (me.config.ordered && (!ack || me.table.held(lease.offset))) return SettleStatus::stale;
  const SettleStatus status = ack ? me.table.ack_late(me.now(), lease.offset)
                                  : me.table.extend_late(me.now(), lease, visibility);
  if (status == SettleStatus::done) {
    ++(ack ? me.counters.acked_total : me.counters.extended_total);
    if (ack) me.note_settled({lease.offset, lease.offset.next()}, 1);
    if (!ack) me.stored_leases->note_granted(lease);
  }
  me.offer_and_arm();
  return status;
}

void Delivery::revoke(const Revocation& unseen) {
  if (state_->closing) return;
  state_->table.revoke(state_->now(), unseen);
  state_->offer_and_arm();
}

Task<Result<bool>> Delivery::read_keys(Offset end, KeyReader reader, Deadline deadline) {
  auto self = shared_from_this();
  co_return co_await state_->selector->read_keys(end, reader, deadline);
}

std::uint64_t Delivery::behind_keys() {
  if (!state_->config.ordered) return 0;
  state_->table.expire(state_->now());
  state_->follow_changes();
  return state_->selector->behind_keys();
}

std::optional<Lease> Delivery::hold(const StoredRecord& record, Nanos time,
                                    const MayPass& may_pass) {
  DeliveryState& me = *state_;
  const Offset offset = record.offset;
  if (me.closing || offset >= me.source->bounds().hwm || me.table.is_settled(offset) ||
      me.table.is_waiting(offset) || me.table.held(offset))
    return std::nullopt;
  me.follow_changes();
  if (!me.selector->may_hold(record, may_pass ? may_pass : [](Offset) { return false; }))
    return std::nullopt;
  std::vector<Lease> taken;
  me.table.lease_for(kUnnamedCall);
  me.table.lease_chosen(offset, me.now() + time, taken);
  me.selector->note_held(record);
  me.offer_and_arm();
  return taken.front();
}

Result<std::uint64_t> Delivery::purge(Offset end) {
  DeliveryState& me = *state_;
  if (me.closing) return me.closing_error();
  const LogBounds bounds = me.source->bounds();
  me.follow_absent();
  me.table.advance_to(bounds);
  const OffsetRun range{me.table.frontier(), std::min(end, bounds.hwm)};
  if (range.begin >= range.end) return std::uint64_t{0};
  const std::uint64_t purged = me.table.purge(range.end);
  me.counters.discarded_total += purged;
  me.note_settled(range, purged);
  me.offer();
  return purged;
}

bool Delivery::adopt(const ConsumerPositions& positions, const DeliveryHistory& history) {
  DeliveryState& me = *state_;
  if (me.closing) return false;
  const bool takes_acks = me.adopt(positions);
  const bool was_damaged = me.counters.state_unreadable_total > 0;
  // The own file may also be missing or old, as after a revert to a snapshot. Once this owner has
  // decided about a record, more receives no longer mean a later state.
  const bool has_decided = (me.counters.delivered_total > 0 || me.changes_made > 0) &&
                           !(was_damaged && me.table.is_untouched());
  me.table.add_known_acks(history.acked);
  const bool takes_counts = !has_decided && me.table.restore(me.now(), history, was_damaged);
  if (takes_counts) me.history.note_unsaved();
  if (!takes_acks && !takes_counts) return false;
  me.note_positions();
  me.offer_and_arm();
  return true;
}

void Delivery::note_due_time(Offset offset, UnixMillis due) {
  DeliveryState& me = *state_;
  const std::optional<Nanos> until = me.wait_until(due);
  if (me.closing || !until || offset >= me.source->bounds().hwm) return;
  me.table.delay(offset, *until);
  me.offer_and_arm();
}

std::optional<Offset> Delivery::first_due() {
  DeliveryState& me = *state_;
  me.table.expire(me.now());
  const LogBounds bounds = me.source->bounds();
  const std::optional<Offset> first = me.table.first_due(bounds.hwm);
  if (!first || *first >= bounds.oldest) return first;
  const Offset retained = me.table.next_unsettled(bounds.oldest);
  return retained < bounds.hwm ? std::optional(retained) : std::nullopt;
}

LongestDue Delivery::longest_due(bool only_ready) {
  DeliveryState& me = *state_;
  me.table.expire(me.now());
  const LogBounds bounds = me.source->bounds();
  if (me.table.has_ended_waits()) return me.table.longest_due(bounds, only_ready);
  const std::optional<Offset> first = only_ready ? me.table.lowest_free(bounds.hwm) : first_due();
  return {first && *first < bounds.oldest ? first_due() : first, std::nullopt};
}

std::vector<SeenConsumer> Delivery::holders() {
  expire_below(state_->source->bounds().oldest);
  state_->table.expire(state_->now());
  return state_->table.holders().list(state_->now());
}

void Delivery::expire_below(Offset end) {
  DeliveryState& me = *state_;
  me.follow_absent();
  if (me.closing || me.table.advance_to(std::min(end, me.source->bounds().hwm)) == 0) return;
  me.log_dropped();
  me.note_positions();
  me.offer();
}

bool Delivery::was_acked(Offset offset) const { return state_->table.was_acked(offset); }

void Delivery::set_retry_rules(RetryRules rules) {
  DeliveryState& me = *state_;
  if (rules == me.table.rules()) return;
  me.table.set_rules(rules);
  me.offer();
}

void Delivery::set_caps(LeaseCaps caps) { state_->caps = caps; }

void Delivery::set_fair_rules(const FairRules& rules) {
  DeliveryState& me = *state_;
  if (rules == (me.fair_selector != nullptr ? me.fair_selector->rules() : FairRules()) ||
      me.config.ordered || me.closing)
    return;
  // No call of an OffsetSelector suspends, so none can be running.
  if (me.fair_selector == nullptr) {
    auto fair = std::make_unique<FairSelector>(me);
    me.fair_selector = fair.get();
    me.selector = std::move(fair);
  }
  me.fair_selector->set_rules(rules);
  me.offer_and_arm();
}

FairOffer Delivery::fair_offer(LeaseCaps caps) {
  DeliveryState& me = *state_;
  if (me.closing || me.fair_selector == nullptr) return {};
  me.caps = caps;
  return me.fair_selector->offer();
}

bool Delivery::is_offer_prepared() { return !state_->selector->needs_preparing(); }

Task<Result<bool>> Delivery::is_at_lease_limit(std::uint64_t key) {
  auto self = shared_from_this();
  if (state_->closing || state_->fair_selector == nullptr) co_return false;
  co_return co_await state_->fair_selector->is_at_lease_limit(key);
}

Task<Result<KeyList>> Delivery::list_keys(std::uint32_t most, KeyOrder order, Deadline deadline) {
  auto self = shared_from_this();
  if (state_->closing || state_->fair_selector == nullptr) co_return state_->closing_error();
  co_return co_await state_->fair_selector->list_keys(most, order, deadline);
}

ConsumerPositions Delivery::positions() const { return state_->table.positions(); }

ConsumerPositions Delivery::settled() {
  state_->follow_absent();
  return state_->table.settled();
}

void Delivery::skip_unreadable(const std::vector<OffsetRun>& runs) {
  if (state_->closing) return;
  state_->skip_lost({}, runs);
  state_->offer();
}

Offset Delivery::next_unsettled(Offset at) const { return state_->table.next_unsettled(at); }

DeliveryHistory Delivery::history(HistoryScope scope) const {
  return state_->history.current(scope);
}

StateChanges Delivery::changes() const { return state_->changes; }

Event& Delivery::state_changed() { return state_->state_changed; }

void Delivery::note_side_file_stored() {
  ++state_->changes.cursors;
  state_->state_changed.notify_all();
}

DeliveryStats Delivery::stats() {
  DeliveryState& me = *state_;
  me.follow_absent();
  me.table.expire(me.now());
  const LogBounds bounds = me.source->bounds();
  DeliveryStats out = me.counters;
  out.in_flight = me.table.in_flight_from(bounds.oldest);
  out.acked_ahead = me.table.acked_ahead();
  out.delayed = me.table.delayed_from(bounds.oldest);
  out.exhausted = me.table.exhausted_from(bounds.oldest);
  out.dead_lettered_total = me.table.dead_lettered_total();
  out.acked_total -= out.dead_lettered_total;
  out.frontier = me.table.frontier();
  out.lag = bounds.hwm > out.frontier ? bounds.hwm.minus(out.frontier) : 0;
  out.dropped = me.table.dropped_below(std::min(bounds.oldest, bounds.hwm));
  if (me.fair_selector != nullptr) out.unscanned = me.fair_selector->unscanned();
  out.dropped_total = me.table.dropped_total();
  out.failed_total = me.table.failures_total();
  out.write_failures_total = me.acks.failures();
  out.unsaved_acks = me.acks.unsaved_acks();
  return out;
}

}  // namespace narad::delivery
