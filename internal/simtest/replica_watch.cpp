#include "internal/simtest/replica_watch.h"

#include <algorithm>

#include "internal/datadir/data_dir.h"
#include "internal/simtest/disks.h"
#include "internal/storage/partitions.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"
#include "pkg/sim/machine.h"

namespace narad::simtest {
namespace {

// Each node of the scenario has one disk.
std::string replica_directory(const LogName& log) {
  return datadir::partition_path({"", "/data", ""}, log.partition);
}

std::string replica_segment(const LogName& log, Offset base) {
  return join_path(replica_directory(log), seglog::segment_name(base));
}

bool holds_frame(ByteView file, std::uint64_t at, ByteView frame) {
  return at + frame.size() <= file.size() &&
         as_chars(file.subspan(at, frame.size())) == as_chars(frame);
}

bool has_disk_of(const sim::SimFs& disk, const PartitionReplica& replica) {
  const auto id = disk.seen_bytes("/data/disk.id");
  return id && as_chars(*id).starts_with(replica.disk);
}

// Returns the path and size of the replica's last segment.
std::pair<std::string, std::uint64_t> end_of_replica(const sim::SimFs& disk, const LogName& log) {
  const std::string directory = replica_directory(log);
  std::string last;
  for (const std::string& path : disk.all_paths()) {
    if (path.ends_with(seglog::kSegmentSuffix) && parent_path(path) == directory) last = path;
  }
  return {last, last.empty() ? 0 : disk.seen_size(last)};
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
    if (row.replicas.size() != was->replicas.size()) {
      reach_.hit(row.replicas.size() > was->replicas.size() ? "replicas: replacement added"
                                                            : "replicas: surplus removed");
    } else if (row.replicas != was->replicas) {
      reach_.hit("replicas: lost disk replaced");
    }
    if (row.replicas.size() < was->replicas.size()) note_removal(log);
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

void ReplicaWatch::note_removal(const LogName& log) {
  for (const auto& [segment, at] : logs_[log].without_records) {
    const std::pair frame(replica_segment(log, segment), at);
    if (rotted_.contains(frame)) lasting_rot_.insert(frame);
  }
}

void ReplicaWatch::stepped(sim::Machine& machine, storage::Partitions& partitions, bool sees_all) {
  for (const auto& open : partitions.open_now()) note_opening(machine, open);
  for (const auto& replicas : {partitions.open_now(), partitions.followed_now()}) {
    for (const auto& open : replicas) {
      const LogName log{open->id, open->incarnation};
      const Offset before = std::exchange(watermarks_[{machine.id(), log}], open->log->hwm());
      if (open->log->hwm() <= before) continue;
      if (const auto first = take_frames(machine, *open, before); first && sees_all)
        check_members(log, *first);
    }
  }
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
    Bytes file = machine.disk().seen_bytes(replica_segment(log, segment.base)).value_or(Bytes{});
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
  const bool expires = newest_->topics.find(log.partition.topic)->topic.retention_ms > 0;
  bool may_have_expired = expires;
  const auto& segments = committed->second.segments;
  for (auto it = segments.lower_bound(from_segment); it != segments.end(); ++it) {
    const std::string path = replica_segment(log, it->first);
    if (may_have_expired && disk.seen_size(path) == 0 && end_of_replica(disk, log).first > path) {
      continue;
    }
    may_have_expired = false;
    const Bytes file = disk.durable_bytes(path).value_or(Bytes{});
    for (const auto& [at, frame] : it->second) {
      if (holds_frame(file, at, frame)) continue;
      if (at + frame.size() <= file.size() && lasting_rot_.contains({path, at})) continue;
      if (rot_may_remain && at + frame.size() <= file.size() && rotted_.contains({path, at}) &&
          (expires || committed->second.without_records.contains({it->first, at}))) {
        continue;
      }
      return cat(replica.node, " lacks the committed frame at byte ", at, " of ", path);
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
  const sim::SimFs& disk = machines_[static_cast<std::size_t>(node)]->disk();
  std::vector<Range> ranges;
  for (const auto& [log, committed] : logs_) {
    for (const auto& [base, frames] : committed.segments) {
      const std::string path = replica_segment(log, base);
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

// An owner may close an idle partition whose last records a failing follower did not take. They are
// not committed, and the follower gets them when the partition is next opened.
bool ReplicaWatch::ends_like_owner(const LogName& log, const Assignment& row,
                                   const PartitionReplica& replica) const {
  const sim::Machine& owner = machine_of(row.owner());
  const auto own_end = end_of_replica(machine_of(replica).disk(), log);
  const auto owner_end = end_of_replica(machine_of(row.owner()).disk(), log);
  if (own_end >= owner_end) return own_end == owner_end;
  const auto opening = openings_.find({owner.id(), log});
  return opening != openings_.end() && opening->second.partition.expired();
}

std::string ReplicaWatch::why_out_of_sync() const {
  std::string why;
  each_log(newest_.get(), [&](const LogName& log, const Topic& topic, const Assignment& row) {
    if (why.empty() && row.replicas.size() != topic.replication_factor) {
      why = cat(to_string(log.partition), " has ", row.replicas.size(), " replicas");
    }
    if (!row.used) return;
    for (const PartitionReplica& replica : row.replicas) {
      if (!why.empty()) return;
      const sim::SimFs& disk = machine_of(replica).disk();
      const std::string who = cat("the replica of ", to_string(log.partition), " on ");
      if (!row.is_in_sync(replica) || !has_disk_of(disk, replica)) {
        why = cat(who, replica.node, " is not in sync");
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
      if (!row.used || row.disk_on(machine->host()) != nullptr) continue;
      if (end_of_replica(machine->disk(), log).first.empty()) continue;
      why = cat(machine->host(), " keeps its former replica of ", to_string(log.partition));
    }
  });
  return why;
}

std::string ReplicaWatch::why_not_returned() const {
  std::string why;
  each_log(newest_.get(), [&](const LogName& log, const Topic&, const Assignment& row) {
    if (row.used && row.owner() != row.replicas.front())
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
