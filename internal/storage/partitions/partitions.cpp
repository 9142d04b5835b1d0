#include "internal/storage/partitions/partitions.h"

#include <algorithm>
#include <utility>

#include "internal/core/model/disks/data_missing.h"
#include "internal/core/model/disks/disk_space.h"
#include "internal/core/model/topics/exact_visibility.h"
#include "internal/storage/datadir/names.h"
#include "internal/storage/datadir/new_partition.h"
#include "internal/storage/deduplication/deduplicator.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "internal/storage/delivery/stored_state.h"
#include "internal/storage/partitions/confirmed_leases.h"
#include "internal/storage/partitions/old_logs.h"
#include "internal/storage/partitions/record_source.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"
#include "pkg/base/bytes.h"
#include "pkg/base/checksum.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::storage {
namespace {

// Maps an OS error to unavailable. It is not the client's fault: EACCES must not become 403, nor
// ENOENT 404.
Error as_unavailable(const Error& error) {
  if (error.os_errno() == 0) return error;
  return error.with_code(Errc::unavailable);
}

// Adds repair advice to an error about a topic directory whose incarnation is unknown.
Error unknown_incarnation_error(const Error& why, Incarnation expected) {
  if (why.os_errno() != 0) return why;
  return Error(Errc::unavailable,
               cat(why.text(),
                   "; stop the node and run `narad fsck --repair` on all its disks, or, if the "
                   "directory belongs to the current topic of that name, write ",
                   to_hex16(expected.value()), " into its topic.incarnation"));
}

Error just_moved(const TopicPartition& id) {
  return {Errc::unavailable, cat("partition ", to_string(id), " has just been moved")};
}

// Adds the last resort to the `data_missing` error of a used partition.
Error with_reset_advice(const Error& missing, const TopicPartition& id) {
  const std::string_view text = missing.text();
  return missing.with_text(
      cat(text, text.ends_with('.') ? "" : ".", " If the files are lost for good, see ",
          shell_command("narad cluster reset-partition", {id.topic, cat(id.partition)})));
}

// Maps an error from opening a log. Files that are gone or are another log's may come back.
Error with_repair_advice(const Error& error) {
  if (error.code() != Errc::not_found && error.code() != Errc::data_loss) return error;
  return data_missing(cat(error.text(),
                          ". Stop the node and run `narad fsck --repair` on all its disks, which "
                          "repairs the partition or names the next step."));
}

// Returns whether `node` must find the partition's log, and may not create it. Only the owner
// creates a log. An operator's promotion accepts that all records may be lost.
bool log_must_exist(const Assignment& row, const std::string& node) {
  const bool is_promoted = row.replicated() && row.promoted_epoch == row.owner_epoch;
  return row.is_follower(node) || (row.used && !is_promoted);
}

// Returns the options that follow from the partition's files and their volume. Blocking.
Result<PartitionOptions> read_log_options(FileSystem& fs, const std::string& directory,
                                          const std::string& topic, Incarnation incarnation) {
  NARAD_TRY(const auto state, delivery::read_stored_state(fs, directory, {incarnation.value()}));
  PartitionOptions options;
  options.directory = directory;
  options.durable_below = state.reach();
  options.may_be_durable_beyond = !state.ack_problems.empty();
  if (const auto space = fs.space(topic))
    options.segment_bytes_max = segment_bytes_on(space.value().total);
  return options;
}

}  // namespace

Result<PreparedDirectory> prepare_directory(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                                            const TopicPartition& id, const Assignment& row,
                                            bool must_exist, const metastore::State& view,
                                            bool caught_up,
                                            std::span<const seglog::NewFile> new_files) {
  // Another incarnation may have left its directory, if its removal failed or is still pending.
  std::string quarantined;
  const auto stored = datadir::read_topic_incarnation(fs, datadir::topic_path(disk, id.topic));
  if (stored && stored.value() != row.incarnation) {
    if (!caught_up && !view.was_deleted(id.topic, stored.value())) {
      return Error(Errc::unavailable, cat("the directory of topic ", id.topic,
                                          " may belong to a newer incarnation; this node has not "
                                          "caught up with the metadata yet"));
    }
    NARAD_TRY(quarantined, clear_incarnation(fs, log, disk, id.topic, stored.value(), view));
  } else if (!stored && stored.error().code() != Errc::not_found) {
    return unknown_incarnation_error(stored.error(), row.incarnation);
  }
  const std::string directory = datadir::partition_path(disk, id);
  NARAD_TRY(const bool old, holds_old_log(fs, directory, row.log, must_exist));
  if (old && !caught_up) {
    return Error(Errc::unavailable,
                 cat(directory,
                     " holds another log than the latest known reset started; this node "
                     "has not caught up with the metadata yet"));
  }
  if (old) {
    NARAD_TRY(quarantine_old_log(fs, log, disk, id, row));
  }
  NARAD_TRY(bool there, exists(fs, directory));
  if (must_exist && !there) {
    return data_missing(cat(directory,
                            " is missing, but the partition has been used. Reattach the "
                            "disk, or restore the directory from a backup."));
  }
  const bool creates = !there && !new_files.empty();
  const Result<void> made =
      creates ? datadir::create_partition_directory(fs, disk, id, row.incarnation, new_files)
              : datadir::make_topic_directory(fs, disk, id.topic, row.incarnation);
  if (!made) return unknown_incarnation_error(made.error(), row.incarnation);
  if (creates) return PreparedDirectory{quarantined, true};
  if (there) {
    NARAD_TRY(make_directories(fs, directory));
  } else {
    NARAD_TRY(fs.mkdir(directory));
    NARAD_TRY(fs.sync_dir(parent_path(directory)));
  }
  return PreparedDirectory{quarantined};
}

Standing OpenPartition::standing() const {
  const delivery::StoredLeases& leases = delivery->stored_leases();
  Standing out{.sealed = leases.is_sealed(), .blocked = leases.why_blocked()};
  if (role) role->describe(out);
  if (!role && needs_role) out.sealed = out.handing_over = true;
  return out;
}

Pin::Pin(std::shared_ptr<OpenPartition> partition, const Clock& clock)
    : partition_(std::move(partition)), clock_(&clock) {
  ++partition_->pins;
  partition_->last_used = clock.mono();
}

Pin& Pin::operator=(Pin&& other) noexcept {
  release();
  partition_ = std::move(other.partition_);
  clock_ = other.clock_;
  return *this;
}

void Pin::release() {
  if (auto partition = std::exchange(partition_, nullptr)) {
    --partition->pins;
    partition->last_used = clock_->mono();
  }
}

Partitions::Partitions(Env& env, PartitionsOptions options, const datadir::DataDir& data,
                       metastore::Proposer& metastore)
    : env_(env),
      options_(std::move(options)),
      data_(data),
      metastore_(metastore),
      health_(env, data, metastore, options_.max_disk_percent),
      confirmed_leases_(std::make_unique<ConfirmedLeases>()),
      read_ahead_(std::make_shared<delivery::ReadAheadBudget>(options_.read_ahead_bytes)),
      cache_(std::make_shared<CacheBudget>(options_.cache_bytes)),
      shield_(env) {}

Partitions::~Partitions() = default;

std::shared_ptr<Partitions::TopicSlot> Partitions::topic_slot(const std::string& topic) {
  if (const auto at = topics_.find(topic); at != topics_.end()) return at->second;
  forget_topics();
  auto notify = [listener = wake_listener_, topic](std::uint64_t records,
                                                   delivery::Waiters::Scope of) {
    if (*listener) (*listener)(topic, records, of);
  };
  auto slot = std::make_shared<TopicSlot>(env_, std::move(notify));
  topics_.emplace(topic, slot);
  return slot;
}

// Drops unused topic slots, keeping their number within twice the number in use. A task that works
// on a topic or waits for its messages holds a reference to the slot or is registered in it, so no
// state is lost.
void Partitions::forget_topics() {
  if (topics_.size() < forget_at_) return;
  std::erase_if(topics_, [](const auto& item) {
    const std::shared_ptr<TopicSlot>& slot = item.second;
    return slot.use_count() == 1 && slot->waiters.use_count() == 1 && !slot->waiters->wanted();
  });
  forget_at_ = std::max(kTopicsKept, topics_.size() * 2);
}

std::shared_ptr<delivery::Waiters> Partitions::topic_waiters(const std::string& topic) {
  return topic_slot(topic)->waiters;
}

void Partitions::wake_all() {
  for (auto& [topic, slot] : topics_) {
    slot->waiters->wake_all(false);
  }
}

void Partitions::wake_topic(const std::string& topic) {
  const auto it = topics_.find(topic);
  if (it == topics_.end()) return;
  const auto waiters = it->second->waiters;
  waiters->wake_all(true);
}

std::shared_ptr<OpenPartition> Partitions::find_open(const TopicPartition& id) const {
  const auto found = find_replica(id);
  return found && !found->follower() ? found : nullptr;
}

std::shared_ptr<OpenPartition> Partitions::find_replica(const TopicPartition& id) const {
  const auto it = open_.find(id);
  return it == open_.end() ? nullptr : it->second;
}

bool Partitions::still_here(const OpenPartition& partition) const {
  const auto view = metastore_.view();
  const Assignment* row = view->assignment(partition.id.topic, partition.id.partition);
  if (row != nullptr && partition.follower()) {
    return row->incarnation == partition.incarnation && row->is_follower(options_.node_id) &&
           row->reset_id == partition.by_move && *row->disk_on(options_.node_id) == partition.disk;
  }
  return row != nullptr && row->incarnation == partition.incarnation &&
         row->owner_node == options_.node_id && row->owned_by_move == partition.by_move &&
         row->owner_disk == partition.disk;
}

bool Partitions::is_promoted(const OpenPartition& partition) const {
  const auto view = metastore_.view();
  const Assignment* row = view->assignment(partition.id.topic, partition.id.partition);
  return partition.follower() && row != nullptr && row->incarnation == partition.incarnation &&
         row->owner_node == options_.node_id && row->owner_disk == partition.disk &&
         row->reset_id == partition.by_move;
}

// Returns false for a partition of a deleted topic, which is closed when the topic is removed.
bool Partitions::has_moved(const OpenPartition& partition) const {
  const auto view = metastore_.view();
  const Assignment* row = view->assignment(partition.id.topic, partition.id.partition);
  const bool same_incarnation = row != nullptr && row->incarnation == partition.incarnation;
  return same_incarnation && !still_here(partition) && !is_promoted(partition);
}

std::vector<std::shared_ptr<OpenPartition>> Partitions::list_open(bool owned, bool followed) const {
  std::vector<std::shared_ptr<OpenPartition>> all;
  all.reserve(open_.size());
  for (const auto& [id, partition] : open_) {
    if (partition->follower() ? followed : owned) all.push_back(partition);
  }
  return all;
}

Result<Assignment> Partitions::check(const TopicPartition& id, Incarnation incarnation,
                                     bool following) const {
  if (closing_) return Error(Errc::unavailable, "the node is shutting down");
  const auto view = metastore_.view();
  const auto* row = view->topics.find(id.topic);
  if (row == nullptr) return no_such_topic();
  if (row->topic.incarnation != incarnation) {
    return Error(Errc::gone, cat("topic ", id.topic, " was deleted and created again"));
  }
  if (id.partition.value() >= row->assignments.size()) {
    return Error(Errc::not_found, cat("topic ", id.topic, " has no partition ", id.partition));
  }
  const Assignment& assignment = row->assignments[id.partition.value()];
  if (assignment.owner_node.empty()) {
    return Error(Errc::unavailable, cat("partition ", to_string(id), " has no owner yet"));
  }
  if (following) {
    if (assignment.is_follower(options_.node_id)) return assignment;
    return Error(Errc::conflict, cat("this node does not follow partition ", to_string(id)));
  }
  if (assignment.owner_node != options_.node_id) {
    return Error(Errc::not_owner,
                 cat("partition ", to_string(id), " is owned by node ", assignment.owner_node));
  }
  return assignment;
}

Task<Result<Pin>> Partitions::open(TopicPartition id, Incarnation incarnation, OpenFor purpose) {
  const bool following = purpose == OpenFor::follow;
  if (auto it = open_.find(id); it != open_.end() && it->second->incarnation == incarnation &&
                                it->second->follower() == following && still_here(*it->second) &&
                                !it->second->being_marked) {
    if (closing_) co_return Error(Errc::unavailable, "the node is shutting down");
    co_return Pin(it->second, env_.clock);
  }
  NARAD_CO_TRY(Assignment row, check(id, incarnation, following));
  // First use needs a metastore entry. Without a leader, fail early instead of timing out.
  if (!row.used && purpose == OpenFor::commit && metastore_.leader().node.empty()) {
    co_return Error(Errc::unavailable,
                    cat("partition ", to_string(id),
                        " cannot be used for the first time: the metastore has no leader"));
  }
  if (!following && options_.await_time &&
      !co_await options_.await_time(Deadline::after(env_, std::chrono::seconds(1))))
    co_return Error(Errc::unavailable, "this node has not yet compared its clock with another");
  Task<Result<Pin>> opening = open_now_or_wait(std::move(id), incarnation, purpose);
  co_return co_await shield_.run("open partition", std::move(opening));
}

Task<TopicLock::Guard> Partitions::lock_directory(std::shared_ptr<TopicSlot> slot,
                                                  TopicPartition id, Incarnation incarnation,
                                                  std::string disk) {
  std::function<bool()> is_in_use = [&] {
    for (auto next = open_.lower_bound({id.topic, PartitionId(0)});
         next != open_.end() && next->first.topic == id.topic; ++next) {
      if (next->second->incarnation == incarnation && next->second->disk == disk) return true;
    }
    return false;
  };
  TopicLock::Directory directory{incarnation, disk};
  co_return co_await slot->lock.lock_in(std::move(directory), id.partition, std::move(is_in_use));
}

Mutex& Partitions::owner_turn_of(TopicLock::Stripe& stripe, const TopicPartition& id, bool is_new) {
  if (!is_new) return stripe.owner_turn;
  const std::uint64_t index = xxh3(as_bytes(id.topic), 0) + id.partition.value();
  std::unique_ptr<Mutex>& turn = creation_turns_[index % creation_turns_.size()];
  if (!turn) turn = std::make_unique<Mutex>(env_);
  return *turn;
}

// The limit is checked under the topic's lock, so that opens that wait for the lock cannot all pass
// it. Room is made without the lock, because closing a partition takes the lock of its own topic.
Task<Result<TopicLock::Guard>> Partitions::lock_to_open(std::shared_ptr<TopicSlot> slot,
                                                        TopicPartition id, Incarnation incarnation,
                                                        OpenFor purpose) {
  const bool as_owner = purpose != OpenFor::follow;
  TopicLock::Stripe& stripe = slot->lock.stripe(id.partition);
  const Result<Assignment> first = check(id, incarnation, !as_owner);
  const bool is_new = as_owner && first && !first.value().used;
  Mutex::Guard owner_turn;
  if (as_owner) owner_turn = co_await owner_turn_of(stripe, id, is_new).lock();
  auto turn = co_await stripe.open_turn.lock();
  for (;;) {
    NARAD_CO_TRY(const Assignment before, check(id, incarnation, !as_owner));
    const std::string disk = *before.disk_on(options_.node_id);
    auto guard = co_await lock_directory(slot, id, incarnation, disk);
    // Another task may have opened it, or deleted the topic, while we waited.
    NARAD_CO_TRY(const Assignment row, check(id, incarnation, !as_owner));
    if (*row.disk_on(options_.node_id) != disk) continue;
    if (!row.used && purpose == OpenFor::read) {
      co_return Error(Errc::not_found, cat("partition ", to_string(id), " was never used"));
    }
    if (const auto there = find_open(id); there && there->being_marked && still_here(*there)) {
      guard = {};
      turn.release();
      owner_turn.release();
      while (there->being_marked) co_await stripe.marked.wait();
      if (as_owner) owner_turn = co_await owner_turn_of(stripe, id, is_new).lock();
      turn = co_await stripe.open_turn.lock();
      continue;
    }
    if (open_.contains(id) || has_room_for(1)) {
      if (is_new) guard.turn = std::move(owner_turn);
      co_return std::move(guard);
    }
    guard = {};
    if (!co_await close_idle_to_fit(1)) {
      co_return Error(Errc::unavailable,
                      cat("partition ", to_string(id), " cannot be opened: ", open_count(),
                          " busy partitions use up the file descriptors of this node. Raise the "
                          "open file limit (ulimit -n)"));
    }
  }
}

Task<Result<Pin>> Partitions::open_now_or_wait(TopicPartition id, Incarnation incarnation,
                                               OpenFor purpose) {
  auto slot = topic_slot(id.topic);
  NARAD_CO_TRY(auto guard, co_await lock_to_open(slot, id, incarnation, purpose));
  const bool following = purpose == OpenFor::follow;
  NARAD_CO_TRY(const Assignment locked, check(id, incarnation, following));
  if (!guard.shared)
    co_await close_incarnations(id.topic,
                                [&](Incarnation stored) { return stored != incarnation; });
  std::shared_ptr<Partition> followed;
  if (auto it = open_.find(id); it != open_.end()) {
    const auto there = it->second;
    if (still_here(*there)) {
      NARAD_CO_TRY(check(id, incarnation, following));
      co_return Pin(there, env_.clock);
    }
    // Opened under an earlier ownership: it moved away, and may have come back to another disk.
    open_.erase(it);
    if (const auto role = is_promoted(*there) ? std::exchange(there->role, nullptr) : nullptr) {
      co_await role->stop();
    }
    if (!following && !closing_ && is_promoted(*there)) {
      followed = there->log;
    } else {
      co_await close(there);
    }
  }

  NARAD_CO_TRY(Assignment row, check(id, incarnation, following));
  if (*row.disk_on(options_.node_id) != *locked.disk_on(options_.node_id)) co_return just_moved(id);
  ++opening_;
  auto files = co_await open_files(id, row, slot, guard, std::move(followed));
  --opening_;
  missing_.erase(id);
  unreadable_.erase(id);
  if (!files && !following && files.error().os_errno() != 0 && !is_disk_full(files.error()) &&
      !is_data_missing(files.error()))
    unreadable_.emplace(id, FailedOpen{row, env_.clock.mono(), std::string(files.error().text())});
  if (!files && row.replicated()) {
    if (!following && host_ != nullptr) host_->owner_cannot_open(id, files.error());
    co_return as_unavailable(files.error());
  }
  if (!files && row.used && is_data_missing(files.error())) {
    missing_.emplace(id, row);
    co_return as_unavailable(with_reset_advice(files.error(), id));
  }
  if (!files) co_return as_unavailable(files.error());
  auto opened = std::move(files).value();
  if (!row.used && !following) {
    co_return co_await begin_use(std::move(opened), row, std::move(slot), std::move(guard));
  }
  if (auto still = check_opened(*opened); !still) {
    co_await close(std::move(opened));
    co_return still.error();
  }
  auto [it, inserted] = open_.emplace(id, std::move(opened));
  NARAD_ASSERT(inserted);
  co_return Pin(it->second, env_.clock);
}

Result<void> Partitions::check_opened(const OpenPartition& opened) const {
  NARAD_TRY(check(opened.id, opened.incarnation, opened.follower()));
  if (still_here(opened)) return ok();
  return just_moved(opened.id);
}

// At this point the empty log is durable and has no frames. Once the entry is applied, an absent
// directory means lost data, never a partition to create. The outcome may stay unknown for seconds,
// so other tasks can open and close partitions of the topic meanwhile, including this one.
Task<Result<Pin>> Partitions::begin_use(std::shared_ptr<OpenPartition> opened, Assignment row,
                                        std::shared_ptr<TopicSlot> slot, TopicLock::Guard guard) {
  const TopicPartition id = opened->id;
  opened->being_marked = true;
  open_.emplace(id, opened);
  Pin pin(opened, env_.clock);
  guard = {};
  Result<void> used = ok();
  if (const auto role = opened->role) {
    // `used` must prove the log on every member of the in-sync set, at the version that it names.
    used = co_await role->wait_until_shared();
    if (used) used = check_opened(*opened);
    if (used) row = check(id, row.incarnation).value();
  } else if (row.replicated()) {
    used = Error(Errc::unavailable, "this node cannot reach other replicas");
  }
  if (used) used = co_await mark_used(id, row);
  guard = co_await slot->lock.lock(id.partition);
  opened->being_marked = false;
  slot->lock.stripe(id.partition).marked.notify_all();
  if (find_open(id) != opened) {  // the task that removed it has also closed it
    co_return Error(Errc::unavailable,
                    cat("partition ", to_string(id), " was closed while it was being opened"));
  }
  if (used) used = check_opened(*opened);
  if (used) co_return std::move(pin);
  open_.erase(id);
  co_await close(std::move(opened));
  co_return used.error();
}

Task<Result<void>> Partitions::mark_used(TopicPartition id, Assignment row) {
  metastore::MarkUsed command;
  command.name = id.topic;
  command.incarnation = row.incarnation;
  command.partition = id.partition;
  command.node = row.owner_node;
  command.disk = row.owner_disk;
  command.log = row.log;
  command.version = row.changed_at;
  metastore::Command entry = std::move(command);
  NARAD_CO_TRY(metastore::require_done(co_await metastore_.propose(std::move(entry))));
  co_return ok();
}

Task<Result<std::shared_ptr<Partition>>> Partitions::open_log(TopicPartition id, Assignment row,
                                                              const datadir::Disk& disk,
                                                              TopicLock& lock,
                                                              TopicLock::Guard& guard) {
  const bool must_exist = log_must_exist(row, options_.node_id);
  if (const std::string why = why_unusable(disk); !why.empty()) co_return data_missing(why);
  // An operator who resets a partition has confirmed that the disk's data is lost.
  const bool is_new = !must_exist && row.log == LogId(0);
  if (is_new) {
    NARAD_CO_TRY(row.replicated() ? health_.check_mounted_for_replica(disk)
                                  : health_.check_mounted(disk));
  }
  const std::string directory = datadir::partition_path(disk, id);
  std::vector<seglog::NewFile> new_files;
  if (is_new) {
    const LogId log(std::max<std::uint64_t>(env_.random.next(), 1));
    new_files = seglog::files_of_new_log(log);
    if (row.replicated() && host_ != nullptr) host_->owner_creates(id, row, log);
  }
  const auto stored = just_stored_.extract(id);
  const bool was_replaced =
      stored &&
      stored.mapped() == TopicLock::Directory{row.incarnation, *row.disk_on(options_.node_id)};
  auto prepare = [&fs = env_.fs, &log = env_.log, disk, id, row, must_exist, is_new,
                  new_files = std::move(new_files), caught_up = metastore_.caught_up(),
                  view = metastore_.view()]() -> Result<PreparedDirectory> {
    if (is_new) {
      NARAD_TRY(check_topic_mounted(fs, disk, id.topic, row.owner_node, *view));
    }
    return prepare_directory(fs, log, disk, id, row, must_exist, *view, caught_up, new_files);
  };
  PreparedDirectory prepared;
  if (!was_replaced) {
    NARAD_CO_TRY(prepared, co_await blocking(env_, "partition directory", std::move(prepare)));
  }
  // The topic's other new partitions need not wait until this log is open.
  if (!must_exist) lock.report_ready(guard, {row.incarnation, *row.disk_on(options_.node_id)});
  if (!prepared.quarantined.empty()) {
    // Operator: The metastore has no record that the earlier topic of this name was deleted.
    // Salvage the copy.
    NARAD_LOG_WARN(env_.log, "quarantined the directory of an earlier incarnation of the topic",
                   {"topic", id.topic}, {"path", prepared.quarantined});
  }

  auto from_disk = [&fs = env_.fs, directory, topic = datadir::topic_path(disk, id.topic),
                    incarnation = row.incarnation] {
    return read_log_options(fs, directory, topic, incarnation);
  };
  auto found = co_await blocking(env_, "consumer state", std::move(from_disk));
  if (!found) co_return found.error().with_context(to_string(id));

  PartitionOptions options = std::move(found).value();
  options.create_if_missing = !must_exist;
  options.is_just_stored = prepared.has_new_files || was_replaced;
  add_log_options(id, row, options);
  auto log = co_await Partition::open(env_, std::move(options));
  if (!log) co_return with_repair_advice(log.error());
  co_return log;
}

void Partitions::add_log_options(const TopicPartition& id, const Assignment& row,
                                 PartitionOptions& options) {
  options.dispatched = options_.dispatched;
  options.name = id;
  options.incarnation = row.incarnation;
  options.fresh_id = row.log;
  options.replicated = row.replicated();
  if (row.replicated()) options.repair = options_.repair;
  if (options_.gate && !row.replicated()) options.gate = options_.gate(id, row);
  options.knobs = options_.log;
  options.cache = cache_;
  options.padding = padding_;
  options.timed = options_.timed;
  options.clock = options_.clock;
  if (options_.segment_is_old)
    options.segment_is_old = std::bind_front(options_.segment_is_old, id);
  options.remote = remote_records(id);
  options.mark_unreadable =
      std::bind_front(&Partitions::mark_unreadable, this, id, options.directory);
}

Task<Result<std::shared_ptr<OpenPartition>>> Partitions::open_files(
    TopicPartition id, Assignment row, std::shared_ptr<TopicSlot> slot, TopicLock::Guard& guard,
    std::shared_ptr<Partition> followed) {
  const bool following = row.is_follower(options_.node_id);
  const std::string disk_id = *row.disk_on(options_.node_id);
  const datadir::Disk* disk = data_.disk(disk_id);
  if (disk == nullptr) {
    co_return data_missing(cat("partition ", to_string(id), " is stored on disk ", disk_id,
                               ", which ", following ? "its follower " : "its owner ",
                               options_.node_id, " does not have"));
  }
  const Ordering ordering = metastore_.view()->topics.find(id.topic)->topic.ordering;
  auto opened = std::make_shared<OpenPartition>();
  opened->id = id;
  opened->opening = ++openings_;
  opened->incarnation = row.incarnation;
  opened->disk = disk_id;
  opened->by_move = following ? row.reset_id : row.owned_by_move;
  opened->directory = datadir::partition_path(*disk, id);
  opened->last_used = env_.clock.mono();

  opened->log = std::move(followed);
  if (!opened->log) {
    NARAD_CO_TRY(opened->log, co_await open_log(id, row, *disk, slot->lock, guard));
  }
  if (following) {
    if (host_ != nullptr) opened->role = host_->start_role(opened);
    co_return opened;
  }

  opened->log->find_stragglers();
  opened->end_at_open = opened->log->view()->hwm;
  opened->opened_at = env_.clock.mono();
  delivery::DeliveryConfig config = delivery_config(*opened, row);
  config.topic_waiters = slot->waiters;
  config.ordered = ordering.ordered;
  auto source = std::make_shared<PartitionSource>(opened->log, options_.clock);
  auto delivery = co_await delivery::Delivery::open(env_, std::move(config), source);
  if (!delivery) {
    const Error error = delivery.error();
    co_await opened->log->close();
    co_return error;
  }
  opened->delivery = std::move(delivery.value());
  if (ordering.deduplicates()) add_deduplicator(*opened);
  if (options_.expired_below) source->hide_below(co_await options_.expired_below(opened, row));
  if (options_.opened) options_.opened(*opened);
  opened->needs_role = row.replicated() && has_had_host_;
  if (row.replicated() && host_ != nullptr) {
    opened->role = host_->start_role(opened);
  } else if (row.replicated()) {
    opened->log->refuse_commits(Error(Errc::unavailable, "this node cannot reach other replicas"));
  }
  co_return opened;
}

void Partitions::add_deduplicator(OpenPartition& opened) {
  opened.log->on_late_commit([weak = std::weak_ptr(opened.delivery)](LateCommit commit) {
    if (const auto delivery = weak.lock()) delivery->stored_leases().note_late_commit(commit);
  });
  std::shared_ptr<const WindowMarks> marks(opened.delivery,
                                           &opened.delivery->stored_leases().window_marks());
  opened.deduplicator = std::make_shared<deduplication::Deduplicator>(
      env_, opened.log, remote_records(opened.id), std::move(marks),
      deduplication::IdBudgets{id_memory_, copied_id_memory_});
}

delivery::DeliveryConfig Partitions::delivery_config(const OpenPartition& opened,
                                                     const Assignment& row) {
  const TopicPartition& id = opened.id;
  delivery::DeliveryConfig config;
  config.partition = id;
  config.directory = opened.directory;
  config.identity = row.incarnation.value();
  config.read_ahead = read_ahead_;
  config.journal_tick = options_.ack_sync_interval;
  config.replicated = row.replicated();
  config.key_memory = key_memory_;
  config.fair_memory = fair_memory_;
  if (const auto idle = idle_closes_.extract(id); idle && idle.mapped().holds(&row))
    config.idle_since = idle.mapped().last_used;
  config.reason_memory = reason_memory_;
  config.padding = padding_;
  config.on_acks_stored = [weak = std::weak_ptr(opened.log)](Offset end) {
    if (const auto log = weak.lock()) log->note_stored_acks(end);
  };
  config.on_exhausted = [this, id] {
    if (on_exhausted_) on_exhausted_(id);
  };
  if (const auto topic = metastore_.view()->topics.get(id.topic)) {
    config.visibility =
        std::min(std::chrono::milliseconds(topic->topic.visibility_timeout_ms), kVisibilityMax);
    config.backoff = topic->topic.backoff();
    config.exact_visibility = has_exact_visibility(topic->topic);
  }
  config.is_in_service = [this, id, incarnation = row.incarnation] {
    return in_service_ && (!options_.is_confirmed || options_.is_confirmed(id, incarnation));
  };
  config.service_began = &confirmed_;
  return config;
}

Result<CopyGuard> Partitions::begin_copy(Pin source, const Standing& standing) {
  NARAD_TRY(may_serve(Purpose::change, standing));
  CopyGate::Hold hold = copy_gate_.enter(source->id);
  if (!hold) return changing_owner();
  return CopyGuard{std::move(source), std::move(hold)};
}

void Partitions::leave_service() {
  in_service_ = false;
  for (const auto& opened : open_now()) opened->delivery->stored_leases().update_expiry();
}

Task<void> Partitions::close(std::shared_ptr<OpenPartition> partition) {
  if (const auto role = std::exchange(partition->role, nullptr)) co_await role->stop();
  if (partition->follower()) co_return co_await partition->log->close();
  // Delivery first: it reads the log until it is closed.
  if (auto closed = co_await partition->delivery->close(); !closed) {
    // Operator: Check the disk.
    NARAD_LOG_WARN(env_.log,
                   "cannot save consumer state; recently acked messages will be delivered again",
                   {"partition", to_string(partition->id)}, {"error", closed.error()});
  }
  co_await partition->log->close();
  if (partition->deduplicator) co_await partition->deduplicator->stop();
  if (options_.closed) options_.closed(*partition);
}

Task<void> Partitions::close_incarnations(const std::string& topic,
                                          const std::function<bool(Incarnation)>& which) {
  std::vector<std::shared_ptr<OpenPartition>> doomed;
  for (auto next = open_.lower_bound({topic, PartitionId(0)});
       next != open_.end() && next->first.topic == topic; ++next) {
    if (which(next->second->incarnation)) doomed.push_back(next->second);
  }
  for (auto& partition : doomed) {
    open_.erase(partition->id);
    co_await close(partition);
  }
}

Task<Result<void>> Partitions::remove_topic(std::string topic, Incarnation incarnation) {
  Task<Result<void>> removal = remove_whole_topic(std::move(topic), incarnation);
  co_return co_await shield_.run("remove topic", std::move(removal));
}

Task<Result<void>> Partitions::remove_whole_topic(std::string topic, Incarnation incarnation) {
  auto slot = topic_slot(topic);
  auto guard = co_await slot->lock.lock_all();
  co_await close_incarnations(topic, [&](Incarnation stored) { return stored == incarnation; });
  slot->waiters->wake_all(false);
  std::erase_if(missing_, [&](const auto& item) { return item.second.incarnation == incarnation; });
  std::erase_if(unreadable_,
                [&](const auto& item) { return item.second.row.incarnation == incarnation; });
  auto remove = [&fs = env_.fs, &log = env_.log, disks = data_.disks(), topic,
                 incarnation]() -> Result<void> {
    Result<void> all = ok();  // a failure on one disk does not stop the others
    for (const datadir::Disk& disk : disks) {
      if (!disk.missing.empty()) continue;  // its data is found again when the disk is back
      // Proof: our REQUIRES; delete_topic_data checks that the directory is of this incarnation.
      auto removed = datadir::delete_topic_data(fs, log, disk, topic, incarnation);
      if (all) all = std::move(removed);
    }
    return all;
  };
  co_return co_await blocking(env_, "topic removal", std::move(remove));
}

Task<Result<std::string>> Partitions::with_closed(TopicPartition id, Check may, Work work,
                                                  std::string on) {
  const auto slot = topic_slot(id.topic);
  auto task = work_closed(slot, std::move(id), std::move(may), std::move(work), std::move(on),
                          slot->lock.lock_all());
  co_return co_await shield_.run("work on a closed partition", std::move(task));
}

Task<Result<std::string>> Partitions::replace_files(TopicPartition id, Incarnation incarnation,
                                                    std::string disk, Check may, Work work) {
  const auto slot = topic_slot(id.topic);
  auto task = work_closed(slot, id, std::move(may), std::move(work), {},
                          lock_directory(slot, id, incarnation, disk),
                          TopicLock::Directory{incarnation, disk});
  co_return co_await shield_.run("work on a closed partition", std::move(task));
}

// `slot` keeps the lock alive.
Task<Result<std::string>> Partitions::work_closed(
    std::shared_ptr<TopicSlot> slot, TopicPartition id, Check may, Work work, std::string on,
    Task<TopicLock::Guard> locking, std::optional<TopicLock::Directory> stores_log_in) {
  const TopicLock::Guard guard = co_await std::move(locking);
  if (closing_) co_return Error(Errc::unavailable, "the node is shutting down");
  NARAD_CO_TRY(may());
  const auto it = open_.find(id);
  if (it != open_.end() && (on.empty() || data_.disk(it->second->disk) == data_.disk(on))) {
    const std::shared_ptr<OpenPartition> partition = it->second;
    open_.erase(it);
    co_await close(partition);
    NARAD_CO_TRY(may());
  }
  auto job = [&fs = env_.fs, work = std::move(work)] { return work(fs); };
  just_stored_.erase(id);
  auto done = co_await blocking(env_, "closed partition", std::move(job));
  if (done && stores_log_in) just_stored_.emplace(id, std::move(*stores_log_in));
  co_return done;
}

namespace {

// Returns true if a used partition of the topic is on this disk. The topic's directory was created
// before the first message, so it belongs to the current incarnation whatever topic.incarnation
// says.
bool has_used_partition(const metastore::TopicRow& row, const std::string& node,
                        const datadir::Disk& disk) {
  return std::any_of(row.assignments.begin(), row.assignments.end(), [&](const Assignment& a) {
    return a.used && a.owner_node == node && (a.owner_disk.empty() || a.owner_disk == disk.id);
  });
}

// The same holds for a follower that is in sync.
bool has_replica_in_sync(const metastore::TopicRow& row, const PartitionReplica& here) {
  return std::ranges::any_of(row.assignments,
                             [&](const Assignment& a) { return a.used && a.is_in_sync(here); });
}

Error damaged_incarnation_error(const datadir::Disk& disk, const metastore::TopicRow& row) {
  const std::string file =
      join_path(datadir::topic_path(disk, row.topic.name), datadir::kIncarnationName);
  return Error(Errc::data_loss,
               cat(file,
                   " is missing or damaged, and the directory holds partitions with messages. "
                   "Stop the node and run `narad fsck --repair` on all its disks, or, if the "
                   "directory has not been replaced, write ",
                   to_hex16(row.topic.incarnation.value()), " into the file and restart the node"));
}

}  // namespace

Result<void> check_topic_mounted(FileSystem& fs, const datadir::Disk& disk,
                                 const std::string& topic, const std::string& node,
                                 const metastore::State& view) {
  const auto* row = view.topics.find(topic);
  if (row == nullptr || !has_used_partition(*row, node, disk)) return ok();
  const std::string directory = datadir::topic_path(disk, topic);
  NARAD_TRY(const bool marked, exists(fs, join_path(directory, datadir::kIncarnationName)));
  if (marked) return ok();
  return Error(Errc::unavailable,
               cat(directory,
                   " receives no partitions: it has no topic.incarnation, although partitions of "
                   "the topic are stored there. Mount or restore it, or see narad fsck --repair "
                   "and narad cluster reset-partition"));
}

Result<std::string> clear_incarnation(FileSystem& fs, LogSink& log, const datadir::Disk& disk,
                                      const std::string& topic, std::optional<Incarnation> stored,
                                      const metastore::State& view) {
  if (stored && view.was_deleted(topic, *stored)) {
    // Proof: the applied state holds the deletion of exactly this incarnation. The removal is still
    // pending, or a crash or disk error interrupted it.
    NARAD_TRY(datadir::delete_topic_data(fs, log, disk, topic, *stored));
    return std::string();
  }
  return datadir::quarantine_topic(fs, disk, topic);
}

Task<Result<std::string>> Partitions::sweep_directory(const datadir::Disk& disk,
                                                      std::string topic) {
  auto slot = topic_slot(topic);
  auto guard = co_await slot->lock.lock_all();  // neither made, opened nor removed meanwhile
  auto job = [&fs = env_.fs, &log = env_.log, disk, topic, self = options_.node_id,
              view = metastore_.view()]() -> Result<std::string> {
    const auto stored = datadir::read_topic_incarnation(fs, datadir::topic_path(disk, topic));
    const bool damaged = !stored && stored.error().code() == Errc::data_loss;
    if (!stored && !damaged && stored.error().code() != Errc::not_found) return stored.error();
    const auto* row = view->topics.find(topic);
    if (stored && row != nullptr && stored.value() == row->topic.incarnation) return std::string();
    if (row != nullptr &&
        (has_used_partition(*row, self, disk) || has_replica_in_sync(*row, {self, disk.id})))
      return damaged_incarnation_error(disk, *row);
    if (damaged) return stored.error();
    NARAD_TRY(bool there, exists(fs, datadir::topic_path(disk, topic)));
    if (!there) return std::string();
    NARAD_TRY(const auto content,
              datadir::first_topic_content(fs, datadir::topic_path(disk, topic)));
    if (content.empty()) return std::string();
    const auto known = stored ? std::optional(stored.value()) : std::nullopt;
    return clear_incarnation(fs, log, disk, topic, known, *view);
  };
  co_return co_await blocking(env_, "topic directory", std::move(job));
}

bool Partitions::is_idle(const OpenPartition& partition, Nanos unused_for) const {
  auto it = open_.find(partition.id);
  if (it == open_.end() || it->second.get() != &partition || partition.pins != 0) return false;
  if (env_.clock.mono() - partition.last_used < unused_for) return false;
  // The limit on open files comes first.
  if (partition.role && partition.role->busy() && unused_for != Nanos(0)) return false;
  if (partition.follower()) return true;
  // A closed partition lets no lease expire, and forgets acks that the disk has not taken yet.
  const auto stats = partition.delivery->stats();
  if (stats.in_flight > 0 || stats.unsaved_acks > 0) return false;
  // A closed partition neither announces the end of a delay nor offers dead letters, and forgets
  // which keys wait for their rate. One that may have any of those is closed only to make room.
  const auto row = metastore_.view()->topics.get(partition.id.topic);
  const Nanos interval = row ? row->topic.fair_rules().interval : Nanos(0);
  return unused_for == Nanos(0) || (stats.delayed + stats.exhausted == 0 &&
                                    env_.clock.mono() - partition.last_used >= interval);
}

Task<bool> Partitions::close_if_idle(std::shared_ptr<OpenPartition> partition, Nanos unused_for) {
  auto slot = topic_slot(partition->id.topic);
  auto guard = co_await slot->lock.lock(partition->id.partition);
  if (!is_idle(*partition, unused_for)) co_return false;
  open_.erase(partition->id);  // a new open() now waits for the lock
  if (!partition->follower())
    idle_closes_[partition->id] = {partition->incarnation, partition->by_move,
                                   partition->last_used};
  co_await close(partition);
  co_return true;
}

Task<bool> Partitions::close_if_elsewhere(std::shared_ptr<OpenPartition> partition) {
  auto slot = topic_slot(partition->id.topic);
  auto guard = co_await slot->lock.lock(partition->id.partition);
  if (find_replica(partition->id) != partition || !has_moved(*partition)) co_return false;
  open_.erase(partition->id);
  co_await close(partition);
  wake_topic(partition->id.topic);
  NARAD_LOG_INFO(env_.log, "partition closed: it has moved",
                 {"partition", to_string(partition->id)}, {"directory", partition->directory});
  co_return true;
}

Task<std::size_t> Partitions::close_elsewhere() {
  std::size_t closed = 0;
  for (auto& partition : list_open(true, true)) {
    if (closing_ || !has_moved(*partition)) continue;
    Task<bool> closing = close_if_elsewhere(partition);
    closed += co_await shield_.run("close partition", std::move(closing)) ? 1 : 0;
  }
  co_return closed;
}

Task<std::size_t> Partitions::close_idle() {
  std::erase_if(idle_closes_, [view = metastore_.view()](const auto& idle) {
    return !idle.second.holds(view->assignment(idle.first.topic, idle.first.partition));
  });
  if (options_.idle_close <= Nanos(0)) co_return 0;
  std::size_t closed = 0;
  for (auto& partition : list_open(true, true)) {
    if (!is_idle(*partition, options_.idle_close)) continue;
    Task<bool> closing = close_if_idle(partition, options_.idle_close);
    closed += co_await shield_.run("close idle partition", std::move(closing)) ? 1 : 0;
  }
  co_return closed;
}

bool Partitions::has_room_for(std::size_t wanted) const {
  return !options_.open_max || open_count() + wanted <= options_.open_max();
}

Task<bool> Partitions::close_idle_to_fit(std::size_t wanted) {
  while (!closing_ && !has_room_for(wanted)) {
    std::shared_ptr<OpenPartition> oldest;
    for (const auto& [id, partition] : open_) {
      if (oldest && partition->last_used >= oldest->last_used) continue;
      if (is_idle(*partition, Nanos(0))) oldest = partition;
    }
    if (!oldest) co_return false;
    Task<bool> closing = close_if_idle(std::move(oldest), Nanos(0));
    (void)co_await shield_.run("close idle partition", std::move(closing));
  }
  co_return true;
}

std::string Partitions::why_unusable(const datadir::Disk& disk) const {
  const auto gone = vanished_.find(disk.id);
  return gone == vanished_.end() ? disk.missing : gone->second;
}

Task<void> Partitions::close_vanished(std::shared_ptr<OpenPartition> partition) {
  Task<bool> closing = close_if_open(std::move(partition));
  (void)co_await shield_.run("close partition", std::move(closing));
}

Task<bool> Partitions::close_if_open(std::shared_ptr<OpenPartition> partition) {
  auto slot = topic_slot(partition->id.topic);
  auto guard = co_await slot->lock.lock(partition->id.partition);
  if (find_replica(partition->id) != partition) co_return false;
  open_.erase(partition->id);
  co_await close(partition);
  co_return true;
}

Task<void> Partitions::close_all() {
  closing_ = true;
  co_await shield_.drain();
  while (!open_.empty()) (void)co_await close_if_open(open_.begin()->second);
}

}  // namespace narad::storage
