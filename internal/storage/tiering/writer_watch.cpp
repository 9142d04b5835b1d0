#include "internal/storage/tiering/writer_watch.h"

#include <algorithm>

#include "internal/core/model/disks/store_errors.h"
#include "internal/storage/tiering/context.h"
#include "internal/storage/tiering/pulse_objects.h"

namespace narad::tiering {
namespace {

constexpr RaftIndex kEveryEntry{UINT64_MAX};
constexpr int kClosingFailuresMax = 4;

bool is_store_error_in(const Result<void>& outcome) {
  return !outcome && is_store_error(outcome.error());
}

std::string trouble_of(const Error& error) {
  if (!error.has(kForeignStore)) return for_clients(error).text();
  return "store mismatch: this node's store lacks the cluster's marker";
}

bool is_alive(const metastore::Member& member) {
  return member.status == metastore::MemberStatus::alive;
}

}  // namespace

Task<void> WriterWatch::run() {
  const Nanos period = context_.options.pulse;
  std::uint64_t serial = 0;
  for (Nanos due{0};; co_await sleep_for(context_.env, period / 10)) {
    if (context_.metadata_is_stale()) continue;
    const bool is_due = context_.env.clock.mono() >= due;
    // The other nodes read as soon as a new pulse should have arrived.
    const std::uint64_t latest = context_.metastore.view()->store_writer.serial();
    if (!is_due && (latest == serial || leads())) continue;
    if (!is_due) co_await sleep_for(context_.env, period / 10);
    serial = latest;
    const std::string before = fault();
    needed_ = is_needed();
    has_looked_ = true;
    if (needed_ && context_.store.configured()) {
      const Result<void> looked = co_await look();
      context_.report("writer", "the cluster", looked);
      if (is_store_error_in(looked)) failure_ = trouble_of(looked.error());
      if (looked) co_await context_.store.recheck_expiry_rule();
      if (looked && !std::exchange(failure_, {}).empty()) context_.backoff.reset();
    }
    if (fault() != before && context_.fault_changed) context_.fault_changed();
    // Two writers must not keep in step, or each could overwrite the other's pulse unread.
    const auto jitter =
        context_.env.random.next() % static_cast<std::uint64_t>((period / 10).count() + 1);
    due = context_.env.clock.mono() + period - Nanos(jitter);
  }
}

bool WriterWatch::is_needed() {
  const metastore::ViewPtr view = context_.metastore.view();
  bool needed = context_.any_tiered();
  if (needed || !context_.store.configured()) return needed;
  view->deleted.for_each([&](const auto& deleted) { needed = needed || deleted->has_objects; });
  return needed;
}

Task<Result<void>> WriterWatch::look() {
  const metastore::ViewPtr view = context_.metastore.view();
  Result<SeenPulses> read = co_await read_pulses(context_.store, view->store_id);
  // A damaged object says nothing, and is written again.
  const bool damaged = read && read.value().damaged && read.value().newest.empty();
  const StoreWriter& writer = view->store_writer;
  const Sighting sighting = read && !damaged
                                ? sighting_of(writer, decisive_pulse(writer, read.value().newest))
                                : Sighting::recent;
  if (read && sighting != Sighting::latest) {
    if (const auto marked = co_await context_.store.check_now(); !marked) read = marked.error();
  }
  if (!read) {
    note(store_fault::kFailing);
    co_return read.error();
  }
  if (!damaged) {
    sees_old_ = sighting == Sighting::stale || sighting == Sighting::ancient;
    has_seen_current_ = has_seen_current_ || !sees_old_;
    for (const Pulse& pulse : read.value().newest)
      shared_after_ = std::max(shared_after_, shared_after(writer, pulse));
  }
  // On a copy of the store, a write would make the other nodes' store look like the copy.
  const bool renews =
      leads() && !context_.options.read_only && (has_seen_current_ || others().healthy == 0);
  // A store may allow reads and refuse writes. The others try too, to show whose fault that is.
  const bool probes =
      !renews && may_write() && (context_.store.last_put_failed() || others().failing > 0);
  // The latest pulse is no proof: it may have been on its way when the store was exchanged.
  Result<void> renewed = ok();
  if (renews || probes) renewed = co_await context_.store.check_now();
  if (!renews || !renewed) written_ = 0;
  if (renews && renewed) renewed = co_await renew(view, read.value(), sighting);
  if (renews && renewed) sees_old_ = false;
  if (probes && renewed) {
    const std::string key = probe_prefix(view->store_id) + to_hex16(context_.env.random.next());
    renewed =
        co_await context_.store.put(key, objstore::content_of("A node has tested its writes.\n"));
  }
  note(is_store_error_in(renewed) ? store_fault::kFailing : sees_old_ ? store_fault::kStale : "");
  co_return renewed;
}

Task<Result<void>> WriterWatch::renew(metastore::ViewPtr view, SeenPulses seen, Sighting sighting) {
  const StoreWriter& writer = view->store_writer;
  const Pulse read = decisive_pulse(writer, seen.newest);
  // If the writer object could not be closed, another writer's pulses there may have old serials.
  const bool is_undisturbed =
      is_closing(seen.writer_object) || (!seen.damaged && seen.writer_object == closing_.found);
  const bool has_stood = sighting == Sighting::latest && written_ == read.token && is_undisturbed;
  written_ = 0;
  // A claim since the read may have excused what it found.
  if (context_.metastore.view()->store_writer.excused != writer.excused) co_return ok();
  // A repeated pulse must become the newest, which it cannot after an excused one.
  const bool repeats = read.serial < writer.serial() &&
                       (sighting == Sighting::recent || sighting == Sighting::stale);
  Pulse next{writer.serial(), repeats ? writer.pulses.back().token : 0};
  if (!repeats) {
    next.serial = std::max(writer.serial(), read.serial) + 1;
    next.token = std::max<std::uint64_t>(context_.env.random.next(), 1);
    std::string doubt;
    if (sighting == Sighting::foreign) doubt = store_doubt::kSecondWriter;
    if (sighting == Sighting::ancient) doubt = store_doubt::kReplaced;
    metastore::Command command =
        metastore::PulseStore{writer.serial(), next.serial, next.token, has_stood, doubt};
    NARAD_CO_TRY(metastore::require_done(co_await context_.metastore.propose(std::move(command))));
    if (!doubt.empty() && writer.doubt.empty()) {
      // Operator: A copy of the cluster has written to the store, or the cluster or the store was
      // restored. Stop the copy, and [claim the store](operate/tiering.md#restores-and-copies).
      NARAD_LOG_ERROR(
          context_.env.log,
          "this cluster may not be the only writer of its object store; it deletes no objects",
          {"why", doubt});
    }
  }
  next.written = context_.env.clock.wall_millis();
  const std::string key = pulse_prefix(view->store_id) + pulse_name(next);
  NARAD_CO_TRY(co_await context_.store.put(key, objstore::content_of(encode_pulse(next))));
  written_ = next.token;
  if (!is_closing(seen.writer_object))
    co_await close_writer_object(view->store_id, seen.writer_object, next);
  co_return ok();
}

// A refusal is no fault: if the object takes no more versions, no other cluster can pulse there.
Task<void> WriterWatch::close_writer_object(std::uint64_t store_id, Pulse found, Pulse latest) {
  if (closing_.found != found) closing_ = {found};
  if (context_.env.clock.mono() < closing_.retry_at) co_return;
  const Result<void> closed = co_await context_.store.put(
      writer_key(store_id), objstore::content_of(encode_pulse(closing_pulse(latest))));
  closing_.failures = closed ? 0 : closing_.failures + 1;
  if (closing_.failures >= kClosingFailuresMax)
    closing_.retry_at = context_.env.clock.mono() + context_.options.recheck;
}

void WriterWatch::note(std::string_view seen) {
  if (!tracker_) tracker_.emplace(fault());
  tracker_->note(seen, others());
}

FaultTracker::Others WriterWatch::others() const {
  FaultTracker::Others found;
  context_.metastore.view()->members.for_each([&](const auto& member) {
    if (member->id == context_.node_id() || !is_alive(*member)) return;
    found.healthy += member->store_fault.empty() ? 1 : 0;
    found.failing += member->store_fault == store_fault::kFailing ? 1 : 0;
    found.stale += member->store_fault == store_fault::kStale ? 1 : 0;
  });
  return found;
}

std::string WriterWatch::fault() const {
  if (!needed_ && has_looked_) return {};
  if (needed_ && !context_.store.configured()) return std::string(store_fault::kNone);
  if (needed_ && context_.options.read_only) return std::string(store_fault::kReadOnly);
  if (tracker_) return tracker_->fault();
  // A restart does not end a fault.
  const metastore::ViewPtr view = context_.metastore.view();
  const metastore::Member* self = view->members.find(context_.node_id());
  return self != nullptr ? self->store_fault : "";
}

bool WriterWatch::leads() const {
  const metastore::ViewPtr view = context_.metastore.view();
  const std::string leader = context_.metastore.leader().node;
  std::string chosen;
  view->members.for_each([&](const auto& member) {
    if (is_alive(*member) && member->store_fault.empty() &&
        (chosen.empty() || member->id == leader))
      chosen = member->id;
  });
  if (chosen.empty() || chosen == leader) return context_.metastore.leader().is_self;
  return chosen == context_.node_id() && !leader.empty();
}

bool WriterWatch::may_write() const {
  return context_.store.configured() && !context_.options.read_only && !sees_old_;
}

bool WriterWatch::may_publish() const {
  return may_write() && has_seen_current_ && context_.metastore.view()->store_writer.doubt.empty();
}

RaftIndex WriterWatch::deletes_through() const {
  return may_publish() ? context_.metastore.view()->store_writer.sole_after : RaftIndex(0);
}

RaftIndex WriterWatch::removes_through() const {
  const metastore::ViewPtr view = context_.metastore.view();
  if (view->members.size() == 1) return kEveryEntry;
  return sees_old_ || others().stale > 0 ? RaftIndex(0) : shared_after_;
}

std::vector<std::string> WriterWatch::troubles() const {
  std::vector<std::string> lines;
  const std::string own = needed_ ? fault() : "";
  if (own == store_fault::kNone) {
    lines.emplace_back(
        "store mismatch: topics are tiered, but tiering.store is not set on this node");
  } else if (own == store_fault::kReadOnly) {
    lines.emplace_back("store read-only: tiering.read_only is set, so this node uploads nothing");
  } else if (needed_ && sees_old_) {
    lines.emplace_back("store mismatch: this node's store is an earlier copy of another node's");
  }
  if (needed_ && !failure_.empty()) lines.push_back(failure_);
  const std::string doubt = context_.metastore.view()->store_writer.doubt;
  if (!doubt.empty() && needed_ && leads()) {
    lines.emplace_back(
        doubt == store_doubt::kReplaced
            ? "store writer: the store was replaced by an earlier copy of itself"
            : "store writer: another cluster has written to the store, or this one was restored");
  }
  if (const std::string rule = context_.store.expiry_rule(); !rule.empty())
    lines.push_back("store rule: " + rule);
  if (const std::string doubt = context_.store.class_in_doubt(); !doubt.empty())
    lines.push_back("store class: " + doubt);
  return lines;
}

}  // namespace narad::tiering
