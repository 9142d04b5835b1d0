// Plans the repair of topic.incarnation, high watermarks, misplaced segments and consumer state.
// Corrupt frames need no repair: a node skips them, and rewriting a segment would recover nothing.
// The segments of a replica are never changed, because they must equal those of the others.
#include <algorithm>
#include <map>
#include <set>

#include "internal/offline/repair/plan_parts.h"
#include "internal/storage/datadir/names.h"
#include "internal/storage/delivery/consumer_state.h"
#include "internal/storage/delivery/journal/lease_format.h"
#include "pkg/base/quoting.h"
#include "pkg/base/text.h"
#include "pkg/seglog/names.h"

namespace narad::repair {
namespace {

// The number of partitions whose `hwm` names each log.
using LogOwners = std::map<LogId, std::size_t>;

class TopicPlanner {
 public:
  TopicPlanner(const Survey& survey, const NodeView& node, std::size_t disk,
               const TopicFacts& topic, Plan& plan)
      : survey_(survey), node_(node), disk_(disk), topic_(topic), plan_(plan) {}

  void run(const LogOwners& owners) {
    const std::optional<Incarnation> incarnation = plan_incarnation();
    for (const PartitionFacts& partition : topic_.partitions) {
      // Other copies are evidence for moves and salvage, and stay as they are.
      if (partition.newer || (node_.state != nullptr && owned(partition) == nullptr)) continue;
      if (node_.state != nullptr && owned(partition)->incarnation != incarnation) continue;
      const bool replica =
          node_.state != nullptr ? owned(partition)->replicated() : partition.replicated;
      const bool opens = replica ? plan_replica_log(partition) : plan_log(partition, owners);
      if (!opens || !incarnation) continue;
      const std::size_t earlier_steps = plan_.steps.size();
      plan_consumer(partition, *incarnation);
      if (replica) leave_to_the_cluster(earlier_steps);
    }
  }

 private:
  FileRef file(std::string_view name) const {
    return {disk_, cat(datadir::kTopicsName, "/", topic_.name, "/", name)};
  }
  FileRef file(const PartitionFacts& partition, std::string_view name) const {
    return file(cat(partition_directory_name(partition.id), "/", name));
  }
  std::string directory(const PartitionFacts& partition) const {
    return full_path(survey_, file(partition_directory_name(partition.id)));
  }

  // Returns the assignment, if it says that the node owns or follows the partition on this disk.
  const Assignment* owned(const PartitionFacts& partition) const {
    if (node_.state == nullptr) return nullptr;
    const Assignment* a = node_.state->assignment(topic_.name, partition.id);
    const std::string* disk = a != nullptr && a->used ? a->disk_on(node_.node_id) : nullptr;
    return disk != nullptr && *disk == node_.disk_ids[disk_] ? a : nullptr;
  }

  RemoteLog remote_of(const PartitionFacts& partition) const {
    const Assignment* a = owned(partition);
    return a != nullptr ? a->remote : RemoteLog{};
  }

  // Returns the incarnation that the directory has after the repair. A wrong one could get the
  // directory deleted with an earlier topic of its name, so nothing may contradict it.
  std::optional<Incarnation> plan_incarnation() {
    const Stored<Incarnation>& stored = topic_.incarnation;
    std::optional<Incarnation> assigned;
    bool only_replicas = false;
    std::set<Incarnation> written_for;
    for (const PartitionFacts& partition : topic_.partitions) {
      if (const Assignment* a = owned(partition)) {
        assigned = a->incarnation;
        only_replicas = a->replicated();
      }
      written_for.insert(partition.consumer.written_for.begin(),
                         partition.consumer.written_for.end());
    }
    if (stored.value && (!assigned || assigned == stored.value)) return stored.value;
    std::set<Incarnation> candidates = written_for;
    if (assigned) candidates.insert(*assigned);
    const FileRef marker = file(datadir::kIncarnationName);
    const std::string problem = describe_file(survey_, marker, stored.health,
                                              "names another incarnation than the metastore");
    const bool proven =
        candidates.size() == 1 &&
        (!stored.value || !written_for.empty() ||
         differ_in_one_digit(to_hex16(stored.value->value()), to_hex16(assigned->value())));
    if (proven) {
      const std::string text = to_hex16(candidates.begin()->value());
      plan_.steps.push_back({problem,
                             cat("write the incarnation ", text, ", from the ",
                                 assigned ? "metastore" : "consumer state"),
                             {},
                             {write_file(marker, as_bytes(text + "\n"))}});
      return *candidates.begin();
    }
    if (node_.state == nullptr) {
      plan_.obstacles.push_back(
          {cat(problem, ", and there is no metastore that could tell its content"),
           "repair again once the metastore is restored, or the node has rejoined its cluster"});
    } else if (assigned) {
      plan_.obstacles.push_back(
          {cat(problem, ", and the directory may belong to an earlier topic of that name"),
           only_replicas
               ? "move the topic's directory away and start the node, which copies its partitions "
                 "from the other replicas"
               : "restore the topic's directory from a backup. Otherwise move it away, give up its "
                 "partitions with `narad cluster reset-partition`, and read it with `narad fsck "
                 "salvage`"});
    } else if (stored.health == Health::damaged) {
      plan_.steps.push_back({problem,
                             "set it aside; the node serves no partition from this directory, and "
                             "quarantines the directory when it starts",
                             {},
                             {set_aside(marker)}});
    }
    return stored.value;
  }

  bool give_up(const PartitionFacts& partition, std::string_view why) {
    const char* flags =
        remote_of(partition).empty() ? "--accept-loss" : "--accept-loss --from-store";
    plan_.obstacles.push_back(
        {cat(directory(partition), " ", why),
         cat("restore the directory from a backup. Otherwise start the node and give up the "
             "partition with `",
             shell_command("narad cluster reset-partition", {topic_.name, cat(partition.id)},
                           flags),
             "`")});
    return false;
  }

  void plan_hwm_version(const PartitionFacts& partition) {
    if (!partition.hwm.corrected) return;
    const FileRef hwm_file = file(partition, seglog::kHwmName);
    plan_.steps.push_back({describe_file(survey_, hwm_file, partition.hwm.health),
                           "correct its version field, which is all that is damaged",
                           {},
                           {write_file(hwm_file, *partition.hwm.corrected)}});
  }

  // Like plan_log(). The node quarantines a replica that it cannot open, and fetches it again.
  bool plan_replica_log(const PartitionFacts& partition) {
    plan_hwm_version(partition);
    std::set<LogId> logs;
    if (partition.hwm.value) logs.insert(*partition.hwm.value);
    for (const SegmentFacts& segment : partition.segments) {
      if (segment.log) logs.insert(*segment.log);
    }
    std::string_view problem;
    if (partition.segments.empty()) {
      if (partition.hwm.health == Health::missing) return false;  // it is about to be copied
      problem = "has lost all its segments";
    } else if (logs.size() != 1) {
      problem = logs.empty() ? "has no readable log id" : "mixes the files of several logs";
    } else if (!partition.hwm.value && partition.hwm.health == Health::damaged) {
      problem = "has a damaged high watermark file";
    } else {
      return true;
    }
    plan_.obstacles.push_back(
        {cat(directory(partition), " is a replica that ", problem),
         "start the node. The running cluster restores the replica from the others, and "
         "quarantines the files that it cannot use"});
    return !partition.segments.empty() && logs.size() == 1;
  }

  // Returns whether the log can be opened after the repair.
  bool plan_log(const PartitionFacts& partition, const LogOwners& owners) {
    const Stored<LogId>& hwm = partition.hwm;
    if (partition.segments.empty()) {
      const bool lost = hwm.health != Health::missing || owned(partition) != nullptr;
      return lost && give_up(partition, "has lost all its segments");
    }
    std::set<LogId> logs;
    for (const SegmentFacts& segment : partition.segments) {
      if (segment.log) logs.insert(*segment.log);
    }
    const FileRef hwm_file = file(partition, seglog::kHwmName);
    if (hwm.value && (logs.empty() || logs.contains(*hwm.value))) {
      plan_hwm_version(partition);
      plan_foreign_segments(partition, *hwm.value);
      return true;
    }
    if (logs.empty())
      return give_up(partition, "has no readable log id, so no record in it can be verified");
    if (logs.size() > 1) return give_up(partition, "mixes the segments of several logs");
    if (hwm.health == Health::missing) return true;
    // If `hwm` names a log that no other partition claims, and the segments one that another does,
    // the segments are what was misplaced.
    if (hwm.value && owners.contains(*logs.begin()) && owners.at(*hwm.value) == 1) {
      return give_up(partition, "holds the segments of another partition");
    }
    Step step{
        describe_file(survey_, hwm_file, hwm.health, "belongs to another log than the segments"),
        "set it aside; the node rebuilds it from the last intact frame",
        {},
        {set_aside(hwm_file)}};
    if (hwm.value) {
      step.consequences.emplace_back(
          "The partition then serves the records in these segments. If they were copied here by "
          "mistake, do not confirm");
    }
    plan_.steps.push_back(std::move(step));
    return true;
  }

  void plan_foreign_segments(const PartitionFacts& partition, LogId log) {
    for (const SegmentFacts& segment : partition.segments) {
      if (!segment.log || *segment.log == log) continue;
      const FileRef path = file(partition, seglog::segment_name(segment.base));
      Step step{cat(full_path(survey_, path), " belongs to log ", to_hex16(segment.log->value()),
                    ", and the partition to log ", to_hex16(log.value())),
                "set it aside; `narad fsck salvage` can read it in the undo directory",
                {cat("If it overwrote a segment that began at offset ", segment.base,
                     ", that segment's records are already lost, and consumers skip them")},
                {set_aside(path)}};
      if (segment.has_digests) {
        step.changes.push_back(
            set_aside(file(partition, seglog::log_file_name(segment.base, seglog::kSumSuffix))));
      }
      plan_.steps.push_back(std::move(step));
    }
  }

  // Damaged consumer state makes a node fetch that of the other replicas. After a repair, it would
  // trust what is left.
  void leave_to_the_cluster(std::size_t first_step) {
    for (std::size_t i = first_step; i < plan_.steps.size(); ++i) {
      plan_.obstacles.push_back({plan_.steps[i].problem,
                                 "start the node. It takes the acks, leases and delivery counts "
                                 "from the other replicas, and writes the file again"});
    }
    plan_.steps.resize(first_step);
  }

  void plan_delivery_counts(const PartitionFacts& partition, Incarnation incarnation) {
    std::string problem = partition.consumer.counts_problem;
    if (partition.consumer.counts_written_for.value_or(incarnation) != incarnation) {
      problem = "belongs to another incarnation of the topic";
    }
    if (problem.empty()) return;
    const FileRef path = file(partition, delivery::kHistoryFileName);
    plan_.steps.push_back(
        {cat(full_path(survey_, path), " ", problem),
         "set it aside",
         {"Delivery counts start again, and delayed messages are available at once"},
         {set_aside(path)}});
  }

  void plan_leases(const PartitionFacts& partition, Incarnation incarnation) {
    const ConsumerFacts& consumer = partition.consumer;
    const bool foreign = consumer.leases_written_for.value_or(incarnation) != incarnation;
    if (consumer.leases_problem.empty() && !foreign) return;
    const FileRef path = file(partition, delivery::kLeasesFileName);
    const bool keeps = consumer.readable_leases && !foreign;
    plan_.steps.push_back(
        {cat(full_path(survey_, path), " ",
             foreign ? "belongs to another incarnation of the topic" : consumer.leases_problem),
         keeps ? "keep the entries before the damage" : "set it aside",
         {"Unless another replica has the leases, messages that were leased or just acked are "
          "available at once"},
         {keeps ? write_file(path, *consumer.readable_leases) : set_aside(path)}});
  }

  void plan_consumer(const PartitionFacts& partition, Incarnation incarnation) {
    plan_delivery_counts(partition, incarnation);
    plan_leases(partition, incarnation);
    const ConsumerFacts& consumer = partition.consumer;
    const bool foreign = std::ranges::any_of(
        consumer.written_for, [&](Incarnation other) { return other != incarnation; });
    if (consumer.problem.empty() && !foreign) return;
    // The first entry is that of consumer.offset whenever `merged` is set.
    const bool keeps = consumer.merged && consumer.written_for.front() == incarnation;
    Step step;
    step.problem = cat(directory(partition), ": ",
                       consumer.problem.empty()
                           ? "the consumer state belongs to another incarnation of the topic"
                           : consumer.problem);
    if (keeps) {
      step.action = "store the acks that can still be read in a new consumer.offset";
      step.consequences.push_back(cat("Records from offset ", consumer.frontier,
                                      " on are delivered again if their acks were damaged"));
    } else {
      step.action = "set the consumer state aside";
      const RemoteLog remote = remote_of(partition);
      const Offset oldest = remote.active() ? remote.start : partition.segments.front().base;
      step.consequences.push_back(
          cat("All records from offset ", oldest, " on are delivered again"));
    }
    for (const std::string& name : consumer.files) {
      step.changes.push_back(keeps && name == delivery::kSnapshotFileName
                                 ? write_file(file(partition, name), *consumer.merged)
                                 : set_aside(file(partition, name)));
    }
    plan_.steps.push_back(std::move(step));
  }

  const Survey& survey_;
  const NodeView& node_;
  const std::size_t disk_;
  const TopicFacts& topic_;
  Plan& plan_;
};

}  // namespace

void plan_topics(const Survey& survey, const NodeView& node, Plan& plan) {
  LogOwners owners;
  for (const DiskFacts& disk : survey.disks) {
    for (const TopicFacts& topic : disk.topics) {
      for (const PartitionFacts& partition : topic.partitions) {
        if (partition.hwm.value) ++owners[*partition.hwm.value];
      }
    }
  }
  for (std::size_t disk = 0; disk < survey.disks.size(); ++disk) {
    if (node.disk_ids[disk].empty()) continue;
    for (const TopicFacts& topic : survey.disks[disk].topics) {
      TopicPlanner(survey, node, disk, topic, plan).run(owners);
    }
  }
}

}  // namespace narad::repair
