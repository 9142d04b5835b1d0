#include "internal/testing/simtest/checks/replica_watch.h"

#include <algorithm>

#include "internal/core/model/topics/holders.h"
#include "internal/storage/datadir/data_dir.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/faults/padding.h"
#include "pkg/seglog/frame.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"
#include "pkg/sim/machine.h"

namespace narad::simtest {
namespace {

// A node of the scenario has one disk or both.
constexpr const char* kRoots[] = {"/data", "/volume"};

bool is_disk(const sim::SimFs& disk, const char* root, const std::string& id) {
  const auto stored = disk.seen_bytes(join_path(root, "disk.id"));
  return stored && as_chars(*stored).starts_with(id);
}

// Returns the first disk for one that is lost.
const char* root_of(const sim::SimFs& disk, const std::string& id) {
  return kRoots[is_disk(disk, kRoots[1], id) ? 1 : 0];
}

std::string replica_directory(const char* root, const LogName& log) {
  return datadir::partition_path({"", root, ""}, log.partition);
}

std::string replica_segment(const char* root, const LogName& log, Offset base) {
  return join_path(replica_directory(root, log), seglog::segment_name(base));
}

// Returns the part of a path that is the same on all disks.
std::string within_disk(const std::string& path) { return path.substr(path.find("/topics/")); }

bool holds_frame(ByteView file, std::uint64_t at, ByteView frame) {
  return at + frame.size() <= file.size() &&
         as_chars(file.subspan(at, frame.size())) == as_chars(frame);
}

// Returns the name of the replica's last segment, and the size of its frames.
std::pair<std::string, std::uint64_t> end_of_replica(const sim::SimFs& disk, const char* root,
                                                     const LogName& log) {
  const std::string directory = replica_directory(root, log);
  std::string last;
  for (const std::string& path : disk.all_paths()) {
    if (path.ends_with(seglog::kSegmentSuffix) && parent_path(path) == directory) last = path;
  }
  if (last.empty()) return {};
  return {within_disk(last), unpadded_size(disk, last)};
}

}  // namespace

ReplicaWatch::ReplicaWatch(Oracle& oracle, sim::Reach& reach, std::vector<sim::Machine*> machines)
    : oracle_(oracle),
      reach_(reach),
      machines_(std::move(machines)),
      newest_(std::make_shared<const metastore::State>()) {}

const Assignment* ReplicaWatch::row_of(const LogName& log) const {
  const Assignment* row = newest_->assignment(log.partition.topic, log.partition.partition);
  return row != nullptr && row->incarnation == log.incarnation && row->replicated() ? row : nullptr;
}

sim::Machine& ReplicaWatch::machine_of(const PartitionReplica& replica) const {
  return **std::ranges::find(machines_, replica.node, &sim::Machine::host);
}

void ReplicaWatch::shown(const metastore::ViewPtr& state) {
  if (state->applied <= newest_->applied) return;
  const metastore::ViewPtr before = std::exchange(newest_, state);
  each_log(state.get(), [&](const LogName& log, const Topic& topic, const Assignment& row) {
    if (const auto* parent = state->topics.find(topic.parent)) {
      oracle_.linked(parent->topic.incarnation, topic);
    }
    const Assignment* was = before->assignment(log.partition.topic, log.partition.partition);
    if (was == nullptr || !was->used || was->incarnation != log.incarnation) return;
    if (row.owner_epoch != was->owner_epoch) {
      reach_.hit(row.owner_node == was->owner_node ? "replicas: new epoch" : "replicas: new owner");
    }
    if (row.replicated() && !was->replicated()) {
      reach_.hit("replicas: one copy became a replica");
    } else if (row.owner_node == was->owner_node && row.owner_disk != was->owner_disk) {
      reach_.hit("replicas: other disk of the owner");
    } else if (row.replicas.size() != was->replicas.size()) {
      reach_.hit(row.replicas.size() > was->replicas.size() ? "replicas: replacement added"
                                                            : "replicas: surplus removed");
    } else if (row.replicas != was->replicas) {
      reach_.hit("replicas: lost disk replaced");
    }
    if (!std::ranges::all_of(was->replicas, [&](const auto& r) { return lists(row.replicas, r); }))
      note_removal(log);
    if (row.in_sync == was->in_sync) return;
    const bool grew = !std::ranges::all_of(
        row.in_sync, [&](const PartitionReplica& member) { return was->is_in_sync(member); });
    reach_.hit(grew ? "replicas: admitted" : "replicas: dropped");
    if (row.in_sync.size() < topic.min_in_sync) {
      oracle_.violation(cat(to_string(log.partition), " has fewer than min_in_sync members"));
    }
    check_members(log, Offset(0));
  });
}

void ReplicaWatch::rotted(int node, const std::string& path, std::uint64_t at) {
  rot_sites_.emplace(node, path, at);
  rotted_.emplace(within_disk(path), at);
}

void ReplicaWatch::note_removal(const LogName& log) {
  for (const auto& [segment, at] : logs_[log].without_records) {
    const std::pair frame(within_disk(replica_segment(kRoots[0], log, segment)), at);
    if (rotted_.contains(frame)) lasting_rot_.insert(frame);
  }
}

void ReplicaWatch::stepped(sim::Machine& machine, storage::Partitions& partitions, bool sees_all) {
  for (const auto& open : partitions.open_now()) note_opening(machine, open);
  for (const auto& replicas : {partitions.open_now(), partitions.followed_now()}) {
    for (const auto& open : replicas) {
      const LogName log{open->id, open->incarnation};
      note_end(*open);
      check_synced_before_commit(machine, *open);
      const Offset before = std::exchange(watermarks_[{machine.id(), log}], open->log->hwm());
      if (open->log->hwm() <= before) continue;
      if (const auto first = take_frames(machine, *open, before); first && sees_all)
        check_members(log, *first);
    }
  }
}

void ReplicaWatch::note_end(const storage::OpenPartition& open) {
  const seglog::LogViewPtr view = open.log->view();
  if (view->markers->empty()) return;
  const LogName log{open.id, open.incarnation};
  const std::pair end(view->markers->back().epoch, view->hwm);
  if (!open.follower() && open.log->latched()) failed_at_[log] = end;
  const auto failed = failed_at_.find(log);
  if (failed == failed_at_.end() || !open.follower() || end.first != failed->second.first ||
      end <= failed->second)
    return;
  reach_.hit("replicas: follower ahead after a failed sync");
  failed_at_.erase(failed);
}

// The high watermark stops at the log's end, and so would hide a commit of unsynced records.
void ReplicaWatch::check_synced_before_commit(const sim::Machine& machine,
                                              const storage::OpenPartition& open) {
  const Partition& log = *open.log;
  const Offset known = log.known_committed();
  const Offset before =
      std::exchange(known_committed_[{machine.id(), {open.id, open.incarnation}}], known);
  if (!log.replicated() || !log.writing_since() || known <= std::max(before, log.view()->hwm))
    return;
  oracle_.violation(cat(machine.host(), " has committed offset ", log.view()->hwm, " of ",
                        to_string(open.id), " before its own sync"));
}

// An owner whose write has failed begins a new epoch, and may reopen the partition for it. That
// ends the leases.
void ReplicaWatch::note_opening(sim::Machine& machine,
                                const std::shared_ptr<storage::OpenPartition>& open) {
  const LogName log{open->id, open->incarnation};
  const Assignment* row = row_of(log);
  if (row == nullptr) return;
  Opening& known = openings_[{machine.id(), log}];
  if (known.partition.lock() == open) return;
  if (known.owned_since == row->owned_by_move && known.epoch != RaftIndex(0) &&
      known.epoch != row->owner_epoch && known.boots == machine.boots()) {
    oracle_.moved(log, Nanos(0), -1);
  }
  known = {open, row->owned_by_move, row->owner_epoch, machine.boots()};
}

// A control frame counts as committed once a record behind it does.
std::optional<Offset> ReplicaWatch::take_frames(sim::Machine& machine,
                                                const storage::OpenPartition& open, Offset from) {
  const LogName log{open.id, open.incarnation};
  const seglog::LogViewPtr view = open.log->view();
  const Offset hwm = open.log->hwm();
  Committed& committed = logs_[log];
  std::optional<Offset> first_new;
  const auto take = [&](const seglog::SegmentInfo& segment) {
    if (segment.end < from || segment.base >= hwm) return;
    Bytes file = machine.disk()
                     .seen_bytes(join_path(open.directory, seglog::segment_name(segment.base)))
                     .value_or(Bytes{});
    file.resize(std::min<std::size_t>(file.size(), segment.bytes));
    seglog::MemorySource source(file);
    seglog::ScanOptions options;
    options.log = view->log;
    options.expected = segment.base;
    options.bytes = file.size();
    options.verify_from = from;
    seglog::SegmentScanner scanner(source, options);
    for (auto more = scanner.next(); more && more.value(); more = scanner.next()) {
      const seglog::ScanItem& item = scanner.item();
      if (item.from >= hwm || item.to > segment.end) break;
      if (!item.verified) continue;
      const ByteView bytes = ByteView(file).subspan(item.at, item.bytes);
      const auto [known, is_new] =
          committed.segments[segment.base].try_emplace(item.at, bytes.begin(), bytes.end());
      if (item.from == item.to) committed.without_records.emplace(segment.base, item.at);
      if (is_new && !first_new) first_new = segment.base;
      if (as_chars(known->second) == as_chars(bytes)) continue;
      oracle_.violation(cat(machine.host(), " has committed other bytes than before at offset ",
                            item.from, " of ", to_string(log.partition)));
    }
    read_segment(file, view->log, segment.base, from, [&](const StoredRecord& record) {
      if (record.offset >= std::min(hwm, segment.end)) return;
      oracle_.seen(log, record);
      committed.messages.insert(Oracle::id_of(record.payload).value_or(0));
    });
  };
  std::ranges::for_each(*view->sealed, take);
  take(view->active);
  return first_new;
}

std::string ReplicaWatch::why_lacking(const LogName& log, const PartitionReplica& replica,
                                      Offset from_segment, bool rot_may_remain) const {
  const auto committed = logs_.find(log);
  if (committed == logs_.end()) return {};
  const sim::SimFs& disk = machine_of(replica).disk();
  // Retention removes a prefix of the segments. It never removes the last one.
  // So does the local retention of a tiered partition, whose objects StoreWatch checks.
  const RemoteLog& remote =
      newest_->assignment(log.partition.topic, log.partition.partition)->remote;
  const bool expires = newest_->topics.find(log.partition.topic)->topic.retention_ms > 0;
  bool may_have_expired = true;
  const auto& segments = committed->second.segments;
  for (auto it = segments.lower_bound(from_segment); it != segments.end(); ++it) {
    const char* root = root_of(disk, replica.disk);
    const std::string path = replica_segment(root, log, it->first), name = within_disk(path);
    const bool removable = expires || it->first < remote.end;
    if (may_have_expired && removable && disk.seen_size(path) == 0 &&
        end_of_replica(disk, root, log).first > name) {
      continue;
    }
    may_have_expired = false;
    const Bytes file = disk.durable_bytes(path).value_or(Bytes{});
    for (const auto& [at, frame] : it->second) {
      if (holds_frame(file, at, frame)) continue;
      // The owner has removed the segment before this follower got the markers at its end.
      if (removable && at >= file.size() &&
          committed->second.without_records.contains({it->first, at}) &&
          end_of_replica(disk, root, log).first > name)
        continue;
      if (at + frame.size() <= file.size() && lasting_rot_.contains({name, at})) continue;
      const bool may_be_rot = rot_may_remain && at + frame.size() <= file.size();
      if (may_be_rot && rot_sites_.contains({machine_of(replica).id(), path, at})) continue;
      if (may_be_rot && rotted_.contains({name, at}) &&
          (removable || committed->second.without_records.contains({it->first, at}))) {
        continue;
      }
      return cat(replica.node, " lacks the committed frame at byte ", at, " of ", path, " (",
                 committed->second.without_records.contains({it->first, at}) ? "no records, " : "",
                 file.size(), " bytes synced)");
    }
  }
  return {};
}

void ReplicaWatch::check_members(const LogName& log, Offset from_segment) {
  const Assignment* row = row_of(log);
  // A node that is stopping is not observed, so it may be the only one to know of a deletion.
  if (row == nullptr || reported_ || oracle_.deleted(log)) return;
  for (const PartitionReplica& member : row->in_sync) {
    if (excused_.contains(machine_of(member).id())) continue;
    const std::string why = why_lacking(log, member, from_segment, true);
    if (why.empty()) continue;
    reported_ = true;
    return oracle_.violation(cat("the in-sync replica on ", why));
  }
}

void ReplicaWatch::check_all() {
  for (const auto& item : logs_) check_members(item.first, Offset(0));
}

std::vector<ReplicaWatch::Range> ReplicaWatch::committed_on(int node) const {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(node)];
  const sim::SimFs& disk = machine.disk();
  std::vector<Range> ranges;
  for (const auto& [log, committed] : logs_) {
    const Assignment* row = row_of(log);
    const PartitionReplica* replica = row != nullptr ? row->replica_on(machine.host()) : nullptr;
    if (replica == nullptr) continue;
    for (const auto& [base, frames] : committed.segments) {
      const std::string path = replica_segment(root_of(disk, replica->disk), log, base);
      const Bytes file = disk.durable_bytes(path).value_or(Bytes{});
      for (const auto& [at, frame] : frames) {
        if (holds_frame(file, at, frame)) ranges.push_back({path, at, frame.size()});
      }
    }
  }
  return ranges;
}

std::string ReplicaWatch::why_uncommitted() const {
  std::string why;
  newest_->topics.for_each([&](const auto& row) {
    for (const std::uint64_t id : oracle_.accepted_by(row->topic.incarnation)) {
      const auto has_it = [&](const auto& item) {
        return item.first.incarnation == row->topic.incarnation &&
               item.second.messages.contains(id);
      };
      if (!why.empty() || std::ranges::any_of(logs_, has_it)) continue;
      why = cat("message ", id, " of ", row->topic.name, " was accepted and is never committed");
    }
  });
  return why;
}

// An owner may close, or never open, an idle partition whose last bytes a follower lacks. They are
// not committed, and the follower gets them when the partition is next opened.
bool ReplicaWatch::ends_like_owner(const LogName& log, const Assignment& row,
                                   const PartitionReplica& replica) const {
  const sim::Machine& owner = machine_of(row.owner());
  const auto end_of = [&](const PartitionReplica& r) {
    const sim::SimFs& disk = machine_of(r).disk();
    return end_of_replica(disk, root_of(disk, r.disk), log);
  };
  const auto own_end = end_of(replica), owner_end = end_of(row.owner());
  if (own_end >= owner_end) return own_end == owner_end;
  const auto opening = openings_.find({owner.id(), log});
  return opening == openings_.end() || opening->second.partition.expired();
}

std::string ReplicaWatch::why_out_of_sync() const {
  std::string why;
  each_log(newest_.get(), [&](const LogName& log, const Topic& topic, const Assignment& row) {
    if (why.empty() && row.moving())
      why = cat("move ", row.move_id, " of ", to_string(log.partition), " does not end");
    if (why.empty() && topic.pending_min_in_sync != 0)
      why = cat("min_in_sync of ", topic.name, " does not rise");
    if (!row.replicated()) return;
    if (why.empty() && row.replicas.size() != topic.replication_factor) {
      why = cat(to_string(log.partition), " has ", row.replicas.size(), " replicas");
    }
    if (!row.used) return;
    for (const PartitionReplica& replica : row.replicas) {
      if (!why.empty()) return;
      const sim::SimFs& disk = machine_of(replica).disk();
      const std::string who = cat("the replica of ", to_string(log.partition), " on ");
      if (!row.is_in_sync(replica) || !is_disk(disk, root_of(disk, replica.disk), replica.disk)) {
        why = cat(who, replica.node, " is not in sync");
      } else if (newest_->members.find(replica.node)->is_draining(replica.disk)) {
        why = cat(who, replica.node, " stays on a draining disk");
      } else if (const std::string lack = why_lacking(log, replica, Offset(0)); !lack.empty()) {
        why = who + lack;
      } else if (!ends_like_owner(log, row, replica)) {
        why = cat(who, replica.node, " does not end where the owner's log does");
      }
    }
    if (why.empty() && row.in_sync.size() != row.replicas.size()) {
      why = cat(to_string(log.partition), " still lists a lost disk as in sync");
    }
  });
  return why;
}

std::string ReplicaWatch::why_not_swept() const {
  std::string why;
  each_log(newest_.get(), [&](const LogName& log, const Topic&, const Assignment& row) {
    for (sim::Machine* machine : machines_) {
      if (!row.used || !newest_->members.contains(machine->host())) continue;
      const std::string* used = row.disk_on(machine->host());
      const auto is_left = [&](const char* root) {
        return (used == nullptr || !is_disk(machine->disk(), root, *used)) &&
               !end_of_replica(machine->disk(), root, log).first.empty();
      };
      if (std::ranges::any_of(kRoots, is_left))
        why = cat(machine->host(), " keeps its former replica of ", to_string(log.partition));
    }
  });
  return why;
}

std::string ReplicaWatch::why_not_returned() const {
  std::string why;
  each_log(newest_.get(), [&](const LogName& log, const Topic&, const Assignment& row) {
    if (row.used && row.replicated() && row.owner() != row.replicas.front())
      why = cat(to_string(log.partition), " does not return to its preferred replica");
  });
  return why;
}

std::string ReplicaWatch::why_uncopied() const {
  const auto messages_of = [&](Incarnation incarnation) {
    std::set<std::uint64_t> ids;
    for (const auto& [log, committed] : logs_) {
      if (log.incarnation != incarnation) continue;
      ids.insert(committed.messages.begin(), committed.messages.end());
    }
    return ids;
  };
  std::string why;
  newest_->topics.for_each([&](const auto& child) {
    const auto* parent = newest_->topics.find(child->topic.parent);
    if (parent == nullptr) return;
    const std::set<std::uint64_t> copied = messages_of(child->topic.incarnation);
    for (const std::uint64_t id : messages_of(parent->topic.incarnation)) {
      if (!copied.contains(id)) why = cat("message ", id, " never reaches ", child->topic.name);
    }
  });
  return why;
}

}  // namespace narad::simtest
