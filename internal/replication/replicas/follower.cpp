#include "internal/replication/replicas/follower.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "internal/core/model/disks/data_missing.h"
#include "internal/core/model/disks/disk_space.h"
#include "internal/replication/replicas/collection.h"
#include "internal/replication/replicas/follower_expiry.h"
#include "internal/replication/replicas/replica_files.h"
#include "internal/storage/datadir/disk_reserve.h"
#include "internal/storage/delivery/journal/lease_journal.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/blocking.h"
#include "pkg/reasons/reasons.h"
#include "pkg/seglog/new_log.h"

namespace narad::replication {
namespace {

constexpr Nanos kConsumerStoreDelay = std::chrono::seconds(1);
constexpr Nanos kLeadOverHwm = std::chrono::milliseconds(100);
constexpr Nanos kMeasurementInterval = kSpaceReportLasts / 2;
// Other partitions fill the volume too.
constexpr std::uint64_t kShareOfSpareSpace = 64;

std::optional<ReplicaSpace> measure_space(FileSystem& fs, const std::string& directory) {
  const Result<DiskSpace> space = fs.space(directory);
  if (!space) return std::nullopt;  // a write reports a failing disk
  return ReplicaSpace{space.value().total, space.value().available};
}

// Returns null once the partition is closing.
std::shared_ptr<FollowerRole> role_of(const storage::Pin& followed) {
  return std::dynamic_pointer_cast<FollowerRole>(followed->role);
}

bool continues(const seglog::Chunk& chunk, seglog::Position end) {
  return chunk.from == end || (chunk.from.byte == 0 && chunk.from > end &&
                               (chunk.damaged || chunk.from.offset == end.offset));
}

// Lease entries name only committed records. A log that has those already needs none of the call's
// records first. The journal's epoch must not be ahead of the log's.
bool may_store_leases_with_records(const ReplicaState& log, const AppendCall& call) {
  return call.leases && !call.leases->bytes.empty() && log.last_epoch == call.to.epoch &&
         log.end.offset >= call.committed;
}

}  // namespace

FollowerRole::FollowerRole(Env& env, const storage::OpenPartition& opened,
                           storage::Partitions& partitions)
    : env_(env),
      confirmed_(partitions.confirmed_leases()),
      padding_(partitions.padding()),
      reset_(opened.by_move),
      incarnation_(opened.incarnation),
      log_(opened.log),
      storing_(env),
      storing_leases_(env),
      tasks_(env) {}

void FollowerRole::keep(std::string consumers) {
  NARAD_ASSERT(!consumers.empty());
  consumers_ = std::move(consumers);
  digest_ = digest_of_copy(consumers_);
  if (!std::exchange(scheduled_, true)) tasks_.spawn("follower: consumer state", store_later());
}

Task<void> FollowerRole::store_later() {
  NARAD_ASSERT(scheduled_);
  while (!consumers_.empty()) {
    // Acks that are stored first can spare the write of the high watermark.
    const Nanos until_hwm = log_->hwm_due().value_or(Nanos::max()) - env_.clock.mono();
    co_await sleep_for(env_,
                       std::clamp(until_hwm - kLeadOverHwm, kLeadOverHwm / 2, kConsumerStoreDelay));
    (void)co_await store();  // the owner learns of a failure, and sends the copy again
  }
  scheduled_ = false;
}

Task<Result<void>> FollowerRole::store() {
  const auto turn = co_await storing_.lock();
  if (consumers_.empty()) co_return ok();
  // If this task is cancelled, its job keeps the writer, and the next call makes another.
  const auto writer = writer_ ? std::exchange(writer_, nullptr)
                              : std::make_shared<ConsumerCopyWriter>(env_.fs, log_->directory(),
                                                                     incarnation_, padding_);
  auto job = [writer, copy = std::exchange(consumers_, {}), now = env_.clock.wall_millis()] {
    return writer->store(copy, now);
  };
  const auto stored = co_await blocking(env_, "follower consumer state", std::move(job));
  writer_ = writer;
  log_->note_stored_acks(writer->stored_end());
  if (stored) co_return ok();
  if (consumers_.empty()) digest_ = 0;
  // Operator: Check the disk.
  NARAD_LOG_WARN(
      env_.log,
      "a follower cannot store consumer state; a failover would deliver acked messages again",
      {"partition", to_string(log_->name())}, {"error", stored.error()});
  co_return stored;
}

Task<Result<ConsumerOffer>> FollowerRole::offer() {
  (void)co_await store();
  const auto turn = co_await storing_.lock();
  if (stopped_) co_return Error(Errc::unavailable, "the partition is closing");
  writer_.reset();
  log_->note_stored_acks(Offset(0));
  leases_.reset();  // the job may rewrite the file
  auto job = [&fs = env_.fs, directory = log_->directory(), incarnation = incarnation_,
              end = log_->view()->hwm, now = env_.clock.wall_millis()] {
    return offer_consumers(fs, directory, incarnation, end, now);
  };
  co_return co_await blocking(env_, "follower consumer state", std::move(job));
}

Task<Result<bool>> FollowerRole::forget_from(Offset from) {
  const auto turn = co_await storing_.lock();
  if (stopped_) co_return Error(Errc::unavailable, "the partition is closing");
  writer_.reset();
  log_->note_stored_acks(Offset(0));
  leases_.reset();
  auto job = [&fs = env_.fs, directory = log_->directory(), incarnation = incarnation_, from] {
    return forget_consumers_from(fs, directory, incarnation, from);
  };
  co_return co_await blocking(env_, "follower consumer state", std::move(job));
}

Task<Result<HeldLeases>> FollowerRole::offer_leases(delivery::LeaseVersion known) {
  const auto turn = co_await storing_leases_.lock();
  if (stopped_) co_return Error(Errc::unavailable, "the partition is closing");
  auto job = [&fs = env_.fs, directory = log_->directory(), identity = incarnation_.value(), known,
              confirmed =
                  confirmed_.of(log_->name(), {incarnation_, reset_})]() -> Result<HeldLeases> {
    NARAD_TRY(const auto own, delivery::read_leases(fs, directory, identity));
    HeldLeases held{.suspect = own.is_suspect(confirmed)};
    if (own.version > known) held.offer = to_text(delivery::encode_again(identity, own));
    return held;
  };
  co_return co_await blocking(env_, "follower leases", std::move(job));
}

Task<Result<HeldLeases>> FollowerRole::take_leases(AppendCall& call, bool log_is_level) {
  delivery::LeaseUpdate update =
      std::exchange(call.leases, std::nullopt).value_or(delivery::LeaseUpdate());
  // The caller's journal has not begun, so no entry counts.
  if (call.asks_leases) co_return co_await offer_leases(update.version);
  const auto turn = co_await storing_leases_.lock();
  if (stopped_) co_return Error(Errc::unavailable, "the partition is closing");
  if (!leases_)
    leases_ = std::make_shared<delivery::LeaseFile>(env_.fs, log_->directory(),
                                                    incarnation_.value(), padding_);
  const auto file = leases_;
  HeldLeases held;
  if (log_is_level && !update.bytes.empty()) {
    auto job = [file, update = std::move(update)] { return file->follow(update); };
    NARAD_CO_TRY(co_await blocking(env_, "follower leases", std::move(job)));
    confirmed_.note(log_->name(), {incarnation_, reset_}, file->written());
    if ((trim_due_ || file->is_padded()) && !stopped_ &&
        !std::exchange(trim_due_, env_.clock.mono() + kPaddingKept))
      tasks_.spawn("follower: padding", trim_leases_later());
  }
  if (file->written().epoch == call.to.epoch.value()) held.sequence = file->written().sequence;
  co_return held;
}

Task<void> FollowerRole::trim_leases_later() {
  NARAD_ASSERT(trim_due_);
  while (env_.clock.mono() < *trim_due_) co_await sleep_for(env_, *trim_due_ - env_.clock.mono());
  // Jobs under either lock write the file. stop() waits for the first before it cancels this task.
  const auto consumers_turn = co_await storing_.lock();
  const auto leases_turn = co_await storing_leases_.lock();
  trim_due_.reset();
  if (!stopped_) co_await delivery::remove_padding(env_, leases_);
}

bool FollowerRole::checks_expiry_below(Offset oldest) {
  const Nanos now = env_.clock.mono();
  if (std::exchange(owners_oldest_, oldest) == oldest && now < expiry_check_due_) return false;
  expiry_check_due_ = now + std::chrono::seconds(1);
  return true;
}

bool FollowerRole::is_measurement_due(std::uint64_t bytes) {
  if (env_.clock.mono() >= measurement_due_ || bytes > bytes_until_measurement_) return true;
  bytes_until_measurement_ -= bytes;
  return false;
}

void FollowerRole::note_space(ReplicaSpace space) {
  space_ = space;
  measurement_due_ = env_.clock.mono() + kMeasurementInterval;
  bytes_until_measurement_ = DiskRoom{space.total, space.available}.spare() / kShareOfSpareSpace;
}

Task<void> FollowerRole::stop() {
  stopped_ = true;
  // A cancelled write would go on beside the next user of the files, so this waits for it first.
  (void)co_await store();
  co_await tasks_.stop();
  writer_.reset();
  // An entry that is confirmed must be there for the next owner.
  const auto turn = co_await storing_leases_.lock();
  co_await delivery::remove_padding(env_, std::exchange(leases_, nullptr));
  // An append that was admitted in the last epoch ends before this node acts as the owner.
  (void)co_await log_->quiesced_view();
}

// ---- admitting calls ---------------------------------------------------------------------------

Task<Result<std::shared_ptr<Mutex>>> Followers::admit(const std::string& caller,
                                                      const ReplicaRef& ref) {
  if (context_.options.disk_stalled())
    co_return Error(Errc::unavailable, cat("a disk of node ", context_.node_id, " is stalled"));
  const Deadline deadline = Deadline::after(context_.env, context_.options.silence);
  while (!context_.started() || context_.metastore.view()->applied < ref.epoch) {
    if (deadline.passed(context_.env))
      co_return Error(Errc::unavailable, "this node has not caught up with the metadata");
    (void)co_await context_.changed.wait_for(deadline.left(context_.env));
  }
  NARAD_CO_TRY(check(caller, ref));
  if (locks_.size() >= forget_at_) {
    std::erase_if(locks_, [](const auto& item) { return item.second.use_count() == 1; });
    const Nanos since =
        context_.env.clock.mono() - kSilencesForLostState * context_.options.silence;
    std::erase_if(failing_, [since](const auto& item) { return item.second.last <= since; });
    forget_at_ = std::max(forget_at_, 2 * locks_.size());
  }
  std::shared_ptr<Mutex>& lock = locks_[ref.id];
  if (!lock) lock = std::make_shared<Mutex>(context_.env);
  co_return lock;
}

Result<Row> Followers::check(const std::string& caller, const ReplicaRef& ref) const {
  Row row = context_.row(ref.id, ref.incarnation);
  const PartitionReplica* own = row ? row->replica_on(context_.node_id) : nullptr;
  if (own == nullptr || own->disk != ref.disk) {
    return Error(Errc::conflict, cat("node ", context_.node_id, " has no replica of ",
                                     to_string(ref.id), " on disk ", ref.disk));
  }
  if (ref.epoch != RaftIndex(0) && (row->owner_epoch != ref.epoch || row->owner_node != caller)) {
    return Error(Errc::conflict, cat("partition ", to_string(ref.id), " is in epoch ",
                                     row->owner_epoch, ", and node ", row->owner_node, " owns it"));
  }
  return row;
}

Task<Result<std::optional<storage::Pin>>> Followers::open(const ReplicaRef& ref) {
  const Row row = context_.row(ref.id, ref.incarnation);
  const bool owned = row && row->owner_node == context_.node_id && ref.epoch == RaftIndex(0);
  auto pin = co_await context_.partitions.open(
      ref.id, ref.incarnation, owned ? storage::OpenFor::read : storage::OpenFor::follow);
  if (pin) co_return std::optional(std::move(pin).value());
  const bool unused = owned && !row->used;
  if (!unused && !is_data_missing(pin.error())) co_return pin.error();
  NARAD_CO_TRY(usable_disk(context_, ref.disk));
  co_return std::optional<storage::Pin>();
}

ReplicaState Followers::state_now(const storage::OpenPartition& replica) const {
  ReplicaState state = state_of(*replica.log->view(), replica.log->known_committed());
  state.failing = replica.log->latched() || context_.failed_recently(replica.id);
  return state;
}

Task<Result<ReplicaState>> Followers::state(std::string caller, ReplicaRef ref) {
  NARAD_CO_TRY(const auto lock, co_await admit(caller, ref));
  const auto guard = co_await lock->lock();
  auto opened = co_await open(ref);
  if (!opened) co_await recover_from(caller, ref, opened.error());
  NARAD_CO_TRY(const auto pin, std::move(opened));
  std::optional<ReplicaSpace> space;
  if (pin && ref.epoch != RaftIndex(0)) {
    auto job = [&fs = context_.env.fs, directory = (*pin)->directory] {
      return measure_space(fs, directory);
    };
    space = co_await blocking(context_.env, "follower space", std::move(job));
  }
  NARAD_CO_TRY(check(caller, ref));
  if (!pin) co_return ReplicaState{.end = {}, .failing = context_.failed_recently(ref.id)};
  ReplicaState state = state_now(*pin->shared());
  state.space = space;
  if (state.last_epoch < ref.epoch) context_.awaiting_marker.insert(ref.id);
  // The caller may be a follower that has restarted, which an idle owner would never call.
  if (!(*pin)->follower() && (*pin)->role && caller != context_.node_id)
    (*pin)->role->call_followers();
  if (!ref.leases) co_return state;
  const auto role = role_of(*pin);
  if (!role) co_return Error(Errc::unavailable, "the partition is closing");
  state.consumers.emplace();
  NARAD_CO_TRY(state.leases, co_await role->offer_leases(*ref.leases));
  co_return state;
}

// ---- appending ---------------------------------------------------------------------------------

Task<Result<ReplicaState>> Followers::append(std::string caller, AppendCall call) {
  NARAD_CO_TRY(const auto lock, co_await admit(caller, call.to));
  if (context_.stop == Stop::departed ||
      (context_.stop == Stop::leaving &&
       context_.can_spare_this_node(context_.row(call.to.id, call.to.incarnation), call.to.id)))
    co_return Error(Errc::unavailable, cat("node ", context_.node_id, " is stopping"));
  auto guard = co_await lock->lock();
  if (call.chunk && call.chunk->from == seglog::Position{call.oldest, 0, call.oldest} &&
      context_.options.make_room) {
    NARAD_CO_TRY(co_await context_.options.make_room(call.to.id));
  }
  const std::size_t bytes = call.chunk ? call.chunk->bytes.size() : 0;
  if (const std::int64_t now = context_.env.clock.wall_millis().value();
      call.chunk && call.chunk_age_ms != 0 && std::cmp_less(call.chunk_age_ms, now)) {
    call.chunk->modified = UnixMillis(now - static_cast<std::int64_t>(call.chunk_age_ms));
  }
  Result<ReplicaState> state = co_await match_and_apply(caller, call);
  if (!state) {
    co_await recover_from(caller, call.to, state.error());
    co_return state;
  }
  failing_.erase(call.to.id);
  guard.release();
  // Each owner waits for this response before it sends more than a few further chunks.
  if (call.throttled) co_await context_.receiving.take(bytes);
  co_return state;
}

Task<Result<ReplicaState>> Followers::match_and_apply(const std::string& caller, AppendCall& call) {
  NARAD_ASSERT(locks_.at(call.to.id)->locked());
  NARAD_CO_TRY(auto pin, co_await match(caller, call));
  if (!pin) co_return ReplicaState{.end = {}, .failing = context_.failed_recently(call.to.id)};
  co_return co_await apply(caller, call, std::move(*pin));
}

// Proof: the in-sync set has gone on without this replica, so no owner waits for its state. The
// wait still lets the owner merge that state if the error passes.
Task<void> Followers::recover_from(const std::string& caller, const ReplicaRef& ref, Error error) {
  // A call without an epoch may reach the owner itself.
  if (ref.epoch == RaftIndex(0) || error.os_errno() == 0 || is_disk_full(error)) co_return;
  const Nanos now = context_.env.clock.mono();
  const Nanos patience = kSilencesForLostState * context_.options.silence;
  auto failing = failing_.find(ref.id);
  if (failing == failing_.end() || now - failing->second.last >= patience) {
    failing = failing_.insert_or_assign(ref.id, Failing{now, now}).first;
    // Operator: Check the disk. Once the replica has been out of sync for 20 times
    // `replication.failover_after`, the node replaces unreadable acks and leases with the owner's
    // copy.
    NARAD_LOG_WARN(context_.env.log, "a disk error keeps a follower from following its owner",
                   {"partition", to_string(ref.id)}, {"error", error});
  }
  auto may = [this, caller, ref]() -> Result<void> {
    NARAD_TRY(const Row row, check(caller, ref));
    if (!row->is_in_sync({context_.node_id, ref.disk})) return ok();
    return Error(Errc::conflict, "the replica is in sync");
  };
  failing->second.last = now;
  if (!may()) failing->second.since = now;
  if (now - failing->second.since < patience) co_return;
  failing_.erase(failing);
  const Result<datadir::Disk> disk = usable_disk(context_, ref.disk);
  if (!disk) co_return;
  auto find = [&fs = context_.env.fs, directory = datadir::partition_path(disk.value(), ref.id)] {
    return unreadable_consumer_files(fs, directory);
  };
  const auto paths = co_await blocking(context_.env, "follower: find unreadable", std::move(find));
  if (paths.empty()) co_return;
  auto remove = [paths](FileSystem& fs) -> Result<std::string> {
    for (const std::string& path : paths) {
      NARAD_TRY(fs.remove(path));
    }
    NARAD_TRY(fs.sync_dir(parent_path(paths.front())));
    return std::string();
  };
  // This comes first, because a removal that fails may have removed some of the files.
  context_.lacking_acks.insert(ref.id);
  if (!co_await context_.partitions.with_closed(ref.id, std::move(may), std::move(remove)))
    co_return;
  // Operator: Check the disk. Acks that only this replica had are lost.
  NARAD_LOG_WARN(context_.env.log, "removed unreadable consumer state, which the owner sends again",
                 {"partition", to_string(ref.id)}, {"files", paths.size()});
}

Task<Result<std::optional<storage::Pin>>> Followers::match(const std::string& caller,
                                                           const AppendCall& call) {
  using Step = Reconciliation::Step;
  NARAD_CO_TRY(auto pin, co_await open(call.to));
  NARAD_CO_TRY(const Row before, check(caller, call.to));
  const bool is_in_sync = before->is_in_sync(*before->replica_on(context_.node_id));
  const seglog::LogViewPtr view = pin ? (*pin)->log->view() : nullptr;
  const ReplicaState own = pin ? state_now(*pin->shared()) : ReplicaState{};
  if (own.last_epoch > call.to.epoch) {
    co_return Error(Errc::conflict, cat("this replica's log already has epoch ", own.last_epoch));
  }
  if (call.markers.empty()) {
    if (!pin && !before->used && call.chunk && seglog::is_empty_beginning(*call.chunk)) {
      NARAD_CO_TRY(co_await replace(caller, call, {}));
      NARAD_CO_TRY(pin, co_await open(call.to));
      if (const auto created = pin ? role_of(*pin) : nullptr) created->copied_in = call.to.epoch;
    }
    if (own.last_epoch != call.to.epoch || own.log != call.log) pin.reset();
    co_return pin;
  }
  Reconciliation needed = view ? reconcile(*view, call) : Reconciliation{Step::replace};
  // If the owner has lost stand-ins, a replica that has missed the freeing has the last originals.
  const bool has_epoch = own.last_epoch == call.to.epoch;
  const bool has_originals = view && call.lacks_stand_ins && view->oldest() < call.settled_below &&
                             (!has_epoch || own.end.offset < call.stand_ins_end) && !is_in_sync;
  if (has_originals) needed.step = Step::replace_expired;
  if (needed.step == Step::keep) co_return pin;
  const auto role = pin ? role_of(*pin) : nullptr;
  if (role != nullptr && role->copied_in == call.to.epoch && !has_epoch && own.log == call.log &&
      own.end.segment >= call.oldest)
    co_return pin;
  const bool in_doubt =
      needed.step == Step::replace_expired &&
      (std::min(needed.at.offset, view->hwm) > call.settled_below || call.lacks_stand_ins) &&
      !co_await has_expired_here(context_, (*pin)->log, needed.at.offset);
  pin.reset();

  NARAD_CO_TRY(const Row row, check(caller, call.to));
  OldFiles old = view ? judge_old_files(*row, *view, own, needed) : OldFiles{};
  if (in_doubt) old.disposable = false;
  const bool cuts = needed.step == Step::cut && !old.lost;
  if (cuts) {
    NARAD_CO_TRY(co_await cut(caller, call.to, needed.at));
  } else if (call.chunk && call.chunk->from == seglog::Position{call.oldest, 0, call.oldest}) {
    NARAD_CO_TRY(co_await replace(caller, call, old));
  } else {
    co_return pin;
  }
  NARAD_CO_TRY(pin, co_await open(call.to));
  const auto reopened = pin ? role_of(*pin) : nullptr;
  if (reopened != nullptr && !cuts) {
    reopened->copied_in = call.to.epoch;
  } else if (reopened == nullptr || reconcile(*(*pin)->log->view(), call).step != Step::keep) {
    co_return Error(Errc::unavailable, "this replica's log changed while it was being compared");
  }
  co_return pin;
}

Task<Result<void>> Followers::cut(const std::string& caller, const ReplicaRef& ref,
                                  seglog::Position at) {
  NARAD_ASSERT(locks_.at(ref.id)->locked());
  NARAD_ASSERT(ref.epoch != RaftIndex(0),
               "check() verifies the owner only in a call with an epoch");
  NARAD_CO_TRY(const datadir::Disk disk, usable_disk(context_, ref.disk));
  auto may = [this, caller, ref]() -> Result<void> {
    NARAD_TRY(check(caller, ref));
    return ok();
  };
  const auto was_damaged = std::make_shared<bool>(false);
  auto work = [directory = datadir::partition_path(disk, ref.id), incarnation = ref.incarnation, at,
               was_damaged](FileSystem& fs) -> Result<std::string> {
    NARAD_TRY(*was_damaged, cut_replica(fs, directory, incarnation, at));
    return std::string();
  };
  NARAD_CO_TRY(co_await context_.partitions.with_closed(ref.id, std::move(may), std::move(work)));
  if (*was_damaged) context_.lacking_acks.insert(ref.id);
  ++context_.stats.logs_cut;
  NARAD_LOG_INFO(context_.env.log, "cut a replica's log where it differs from the owner's",
                 {"partition", to_string(ref.id)}, {"offset", at.offset});
  co_return ok();
}

Task<Result<void>> Followers::replace(const std::string& caller, const AppendCall& call,
                                      OldFiles old) {
  const ReplicaRef& ref = call.to;
  NARAD_ASSERT(locks_.at(ref.id)->locked());
  NARAD_ASSERT(ref.epoch != RaftIndex(0),
               "check() verifies the owner only in a call with an epoch");
  NARAD_ASSERT(call.chunk);
  NARAD_CO_TRY(const datadir::Disk disk, usable_disk(context_, ref.disk));
  NARAD_CO_TRY(context_.partitions.health().check_mounted_for_replica(disk));
  NARAD_CO_TRY(const Row row, check(caller, ref));
  auto may = [this, caller, ref]() -> Result<void> {
    NARAD_TRY(check(caller, ref));
    return ok();
  };
  const seglog::Chunk first = call.chunk.value_or(seglog::Chunk{});
  // An owner that is still creating its log will write its marker next.
  const seglog::Position marker = call.markers.empty() ? first.to() : call.markers.front().at;
  auto work = beginning_of(
      context_, row,
      {ref.id, disk, call.log, first, old, marker, call.settled_below, call.stand_ins_end});
  const auto replaced = co_await context_.partitions.replace_files(
      ref.id, ref.incarnation, ref.disk, std::move(may), std::move(work));
  if (!replaced) {
    if (replaced.error().os_errno() != 0) context_.note_write_failure(ref.id);
    if (replaced.error().has(kAwaitsSweep)) context_.options.sweep_old_copy(ref.id);
    co_return replaced.error();
  }
  if (row->used) ++context_.stats.logs_replaced;
  if (old.lost) ++context_.stats.losses;
  co_return ok();
}

// REQUIRES: the log is a prefix of the caller's.
Task<Result<ReplicaState>> Followers::apply(const std::string& caller, AppendCall& call,
                                            storage::Pin pin) {
  const std::shared_ptr<Partition> log = pin->log;
  NARAD_CO_TRY(check(caller, call.to));
  if (log->known_committed() > std::max(call.end, log->view()->hwm)) {
    // The owner has given up records that this replica knew of, and will use their offsets again.
    const Offset end = log->view()->hwm;
    const auto role = role_of(pin);
    if (!role) co_return Error(Errc::unavailable, "the partition is closing");
    NARAD_CO_TRY(const bool was_damaged, co_await role->forget_from(end));
    if (was_damaged) context_.lacking_acks.insert(call.to.id);
    NARAD_CO_TRY(co_await log->give_up_from(end));
    NARAD_CO_TRY(check(caller, call.to));
  }
  // This comes before the append, because the state may refer to records that this log has lost.
  std::string offered;
  if (const auto role = role_of(pin); role && call.asks_consumers) {
    NARAD_CO_TRY(ConsumerOffer offer, co_await role->offer());
    if (offer.was_damaged) context_.lacking_acks.insert(call.to.id);
    offered = std::move(offer.bytes);
    NARAD_CO_TRY(check(caller, call.to));
    if (!offered.empty() && context_.replaced.contains(call.to.id)) {
      NARAD_CO_TRY(ConsumerCopy copy, decode_consumer_copy(offered, call.to.incarnation));
      forget_counts(copy);
      offered = encode_consumer_copy(copy, call.to.incarnation);
    }
  }
  log->commit_up_to(call.committed);
  // This also comes first, because the append may need the space.
  if (call.chunk && lags_in_freeing(*log, call)) {
    co_await follow_freeing(log, call);
    NARAD_CO_TRY(check(caller, call.to));
  }

  NARAD_CO_TRY(std::optional<HeldLeases> leases,
               co_await take_records_and_leases(caller, call, pin));

  ReplicaState state = state_now(*pin.shared());
  state.matched = true;
  state.leases = std::move(leases);
  if (state.last_epoch == call.to.epoch) context_.awaiting_marker.erase(call.to.id);
  if (state.last_epoch == call.to.epoch && state.end.offset >= call.committed)
    context_.note_complete(call.to.id, state);
  NARAD_CO_TRY(co_await take_consumers(call, pin, state));
  if (state.consumers) state.consumers->own = std::move(offered);
  if (lags_in_freeing(*log, call)) co_await follow_freeing(log, call);
  if (const auto& sealed = *log->view()->sealed;
      !sealed.empty() && sealed.front().end <= call.oldest) {
    if (const auto role = role_of(pin); role && role->checks_expiry_below(call.oldest))
      co_await follow_expiry(context_, log, call.oldest);
  }
  co_return state;
}

Task<Result<void>> Followers::write_chunk(const storage::Pin& pin,
                                          std::shared_ptr<const seglog::Chunk> chunk,
                                          std::uint64_t keep_free, datadir::DiskReserve* lender,
                                          bool& is_only_full) {
  struct Found {
    bool must_reopen = false;
    std::optional<ReplicaSpace> space;
  };
  const auto found = std::make_shared<Found>();
  const std::uint64_t bytes = chunk->bytes.size();
  const auto role = role_of(pin);
  const bool measures = role && role->is_measurement_due(bytes);
  Partition::LogJob append = [&fs = context_.env.fs, chunk = std::move(chunk), keep_free, lender,
                              measures, directory = pin->log->directory(),
                              found](seglog::SegmentedLog& files) -> Result<void> {
    found->must_reopen = files.must_reopen();
    if (keep_free > 0) found->space = measure_space(fs, directory);
    const bool is_too_full =
        found->space && found->space->available < keep_free + chunk->bytes.size();
    if (is_too_full || (lender != nullptr && !lender->lend(directory, chunk->bytes.size())))
      return Error::system(ENOSPC, cat("write to ", directory));
    Result<void> written = files.append_chunk(*chunk);
    if (measures) found->space = measure_space(fs, directory);
    return written;
  };
  const Nanos began = context_.env.clock.mono();
  const Result<void> appended = co_await pin->log->with_log("follower append", std::move(append));
  if (found->space && role) role->note_space(*found->space);
  if (appended && context_.options.timed)
    context_.options.timed(pin->id, context_.env.clock.mono() - began, bytes);
  if (appended) co_return ok();
  if (!pin->log->closed()) context_.note_write_failure(pin->id);
  if (found->must_reopen) co_await context_.partitions.close_vanished(pin.shared());
  is_only_full = is_disk_full(appended.error()) && !found->must_reopen && !pin->log->latched();
  co_return appended;
}

Task<Result<void>> Followers::take_records(const std::string& caller, AppendCall& call,
                                           const storage::Pin& pin) {
  NARAD_ASSERT(call.chunk);
  NARAD_CO_TRY(check(caller, call.to));
  const auto chunk =
      std::make_shared<const seglog::Chunk>(std::move(call.chunk).value_or(seglog::Chunk{}));
  bool is_only_full = false;
  const Result<void> appended =
      co_await write_chunk(pin, chunk, call.keep_free, nullptr, is_only_full);
  if (!is_only_full) co_return appended;
  // Only the rest of the call can lead to free space. The answer's end shows that the records are
  // missing.
  const ReplicaState own = state_now(*pin.shared());
  if (own.end.offset < call.committed) co_return appended;
  if (own.last_epoch == call.to.epoch) co_return ok();
  NARAD_CO_TRY(const Row row, check(caller, call.to));
  if (row->promoted_epoch <= own.last_epoch && context_.is_complete(call.to.id, own))
    co_return appended.error().with_reason(reasons::kCompleteButFull);
  // Nothing proves that the owner may withdraw its tail, and the epoch's marker lies behind that.
  const bool is_needed =
      row->is_in_sync({context_.node_id, call.to.disk}) && row->in_sync.size() <= row.min_in_sync;
  if (!is_needed || context_.options.reserve == nullptr) co_return appended;
  co_return co_await write_chunk(pin, chunk, 0, context_.options.reserve, is_only_full);
}

Task<Result<HeldLeases>> Followers::take_leases(const std::string& caller, AppendCall& call,
                                                const storage::Pin& pin) {
  NARAD_ASSERT(call.leases);
  const auto role = role_of(pin);
  if (!role) co_return Error(Errc::unavailable, "the partition is closing");
  NARAD_CO_TRY(check(caller, call.to));
  co_return co_await role->take_leases(call, pin->log->view()->hwm >= call.committed);
}

Task<Result<std::optional<HeldLeases>>> Followers::take_records_and_leases(
    const std::string& caller, AppendCall& call, const storage::Pin& pin) {
  const ReplicaState before = state_of(*pin->log->view(), Offset(0));
  const bool appends = call.chunk && continues(*call.chunk, before.end);
  if (appends && may_store_leases_with_records(before, call)) {
    ConcurrentTasks both(context_.env);
    const auto records = both.add(take_records(caller, call, pin));
    const auto leases = both.add(take_leases(caller, call, pin));
    co_await both.run();
    NARAD_CO_TRY(records->value());
    NARAD_CO_TRY(HeldLeases held, std::move(leases->value()));
    co_return std::optional(std::move(held));
  }
  if (appends) {
    NARAD_CO_TRY(co_await take_records(caller, call, pin));
  }
  if (!call.leases) co_return std::optional<HeldLeases>();
  NARAD_CO_TRY(HeldLeases held, co_await take_leases(caller, call, pin));
  co_return std::optional(std::move(held));
}

Task<Result<void>> Followers::take_consumers(AppendCall& call, const storage::Pin& pin,
                                             ReplicaState& state) {
  NARAD_ASSERT(state.matched);
  const auto role = role_of(pin);
  if (!role) co_return Error(Errc::unavailable, "the partition is closing");
  // The consumer state refers to records up to the caller's high watermark.
  if (!call.consumers.empty() && state.end.offset >= call.committed) {
    role->keep(std::move(call.consumers));
    context_.replaced.erase(call.to.id);
    context_.lacking_acks.erase(call.to.id);
    state.took_consumers = true;
  }
  if (call.stores_consumers) {
    // A new owner discards the acks above its stored high watermark.
    NARAD_CO_TRY(co_await pin->log->store_hwm());
    NARAD_CO_TRY(co_await role->store());
  }
  state.consumers = role->held();
  state.space = role->take_space();
  co_return ok();
}

}  // namespace narad::replication
