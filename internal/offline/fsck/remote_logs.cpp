// Compares the directories of tiered partitions with their remote logs, without asking the store.
//
// A node removes and skips local records below the end of the remote log, so their absence is not a
// problem. `remote.list` is a cache, and a stored metastore may be older than the files beside it,
// so a difference between the three is not a problem either.
#include <algorithm>

#include "internal/cluster/metastore/state.h"
#include "internal/offline/fsck/survey.h"
#include "internal/storage/tiering/format/chain.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::fsck {
namespace {

constexpr const char* kListRemedy =
    "none needed: the file is a cache, which the node rebuilds from a listing of the object store";

// The findings that say no more than that the directory lacks the records in `Finding::offsets`.
constexpr Code kAboutAbsentRecords[] = {Code::segment_short, Code::acked_records_lost,
                                        Code::consumer_ahead_of_log, Code::cursor_ahead_of_log};

std::string list_path(const Unit& unit) { return join_path(unit.copy.path, tiering::kListName); }

// Sets Unit::row and Unit::stored_end. Returns true if the unit's log may have been tiered, but has
// been deleted or reset, so that its remote log is no longer known.
bool find_remote_log(Unit& unit) {
  const Copy& copy = unit.copy;
  for (const tiering::RemoteSegment& segment : unit.listed) {
    if (segment.log == copy.log) unit.stored_end = std::max(unit.stored_end, segment.end);
  }
  const metastore::State* state = unit.node != nullptr ? unit.node->cluster_state : nullptr;
  if (state == nullptr || state->store_id == 0 || !copy.partition) return false;
  const Assignment* row = state->assignment(copy.topic, *copy.partition);
  if (row == nullptr || copy.incarnation.value_or(row->incarnation) != row->incarnation) {
    return copy.incarnation && state->was_deleted(copy.topic, *copy.incarnation);
  }
  if (row->log != LogId(0) && copy.log.value_or(row->log) != row->log) {
    return row->remote.may_have_objects();
  }
  if (row->remote.active()) unit.row = row;
  unit.stored_end = std::max(unit.stored_end, row->remote.end);
  return false;
}

void excuse_absent_records(Unit& unit, bool given_up) {
  unit.report.turn_into_notes([&](Finding& f) {
    if (!f.offsets || std::ranges::count(kAboutAbsentRecords, f.code) == 0) return false;
    if (f.offsets->to <= unit.stored_end.value()) {
      f.remedy = "none needed: these records are in the object store, or have expired";
      if (f.code == Code::segment_short) unit.skipped.push_back(*f.offsets);
      return true;
    }
    if (!given_up || f.code != Code::segment_short) return false;
    f.remedy = "none needed: the log has been deleted or reset, and may have skipped these offsets";
    return true;
  });
}

void adjust_remedies(Unit& unit) {
  const RemoteLog& remote = unit.row->remote;
  if (remote.empty()) return;
  unit.report.edit([&](Finding& f) {
    if (f.kind != Kind::problem) return;
    if (f.code == Code::log_missing || f.code == Code::log_id_unknown) {
      f.remedy += kFromStoreAdvice;
    } else if (f.code == Code::segment_corrupt && f.offsets &&
               f.offsets->to <= remote.end.value()) {
      f.remedy =
          "check the disk. The node reads these records from the object store; narad fsck --remote "
          "shows whether they are intact there";
    }
  });
}

void compare_list(Unit& unit) {
  const RemoteLog& remote = unit.row->remote;
  const tiering::Chain chain = tiering::chain_of(remote, unit.listed);
  const Offset list_end(unit.copy.remote ? unit.copy.remote->offsets.to : 0);
  if (list_end > remote.end) {
    Finding& f = unit.report.note(Code::remote_list_differs, list_path(unit),
                                  "names segments whose upload the metastore does not record");
    f.offsets = Span{remote.end.value(), list_end.value()};
    f.remedy = "none needed: the node catches up with its cluster, or records the segments again";
  } else if (!chain.complete()) {
    Finding& f = unit.report.note(
        Code::remote_list_differs, list_path(unit),
        cat(unit.copy.remote ? "lacks some of" : "is missing or names none of", " the ",
            counted_with_commas(remote.segments, "segment"), " that the metastore records"));
    f.remedy = kListRemedy;
  }
}

void compare_ends(Unit& unit) {
  const Copy& copy = unit.copy;
  const Offset end = unit.row->remote.end;
  if (!copy.log || !copy.read_whole || unit.report.counters.segments == 0) return;
  if (copy.first_offset > end) {
    Finding& f = unit.report.note(Code::remote_gap, copy.path,
                                  cat("begins at offset ", copy.first_offset,
                                      ", but the metastore's remote log ends at offset ", end));
    f.offsets = Span{end.value(), copy.first_offset.value()};
    f.remedy =
        "none needed if the object store has these records: the node catches up with its cluster, "
        "or records their objects again. narad fsck --remote looks for them";
  } else if (copy.end_offset < end && unit.skipped.empty()) {
    Finding& f = unit.report.note(
        Code::remote_ahead_of_log, copy.path,
        cat("ends at offset ", copy.end_offset, ", but the remote log goes on to offset ", end));
    f.offsets = Span{copy.end_offset.value(), end.value()};
    f.remedy = "none needed: the log continues after its records in the object store";
  }
}

bool is_replica(const Unit& unit) { return unit.row != nullptr && unit.topic != nullptr; }

RemoteCluster plan_cluster(const Survey& survey, const NodeData& first) {
  const metastore::State& state = *first.cluster_state;
  std::map<const Assignment*, std::vector<const Unit*>> replicas;
  for (const Unit& unit : survey.units) {
    if (is_replica(unit)) replicas[unit.row].push_back(&unit);
  }
  RemoteCluster cluster{first.root(), state.store_id, {}};
  state.topics.for_each([&](const metastore::TopicRowPtr& topic) {
    for (std::uint32_t n = 0; n < topic->assignments.size(); ++n) {
      const Assignment& row = topic->assignments[n];
      const auto has_replica = [&](const auto& node) {
        return node->cluster_state == &state && row.disk_on(node->id()) != nullptr;
      };
      if (!row.remote.active() || std::ranges::none_of(survey.nodes, has_replica)) continue;
      RemotePartition& partition = cluster.partitions.emplace_back();
      partition.id = {topic->topic.name, PartitionId(n)};
      partition.prefix =
          tiering::partition_prefix(state.store_id, row.incarnation, PartitionId(n), row.remote);
      partition.remote = row.remote;
      partition.retention_ms = topic->topic.retention_ms;
      for (const Unit* unit : replicas[&row]) {
        partition.listed.insert(partition.listed.end(), unit->listed.begin(), unit->listed.end());
        if (!unit->copy.log || unit->copy.first_offset < partition.first_local) continue;
        partition.first_local = unit->copy.first_offset;
        partition.log = *unit->copy.log;
      }
    }
  });
  return cluster;
}

// Also counts the remote segments, once for each partition.
void plan_store_check(Survey& survey) {
  Counters& counters = survey.report.counters;
  std::set<const metastore::State*> planned;
  for (const auto& node : survey.nodes) {
    if (node->cluster_state == nullptr) {
      survey.remote.without_metastore.push_back(node->root());
    } else if (planned.insert(node->cluster_state).second) {
      survey.remote.clusters.push_back(plan_cluster(survey, *node));
      for (const RemotePartition& partition : survey.remote.clusters.back().partitions) {
        counters.remote_segments += partition.remote.segments;
        counters.remote_bytes += partition.remote.bytes;
      }
    }
  }
  if (survey.nodes.empty()) survey.remote.without_metastore = survey.roots;
  std::set<LogId> counted;
  for (const Unit& unit : survey.units) {
    const Copy& copy = unit.copy;
    const bool has_metastore = unit.node != nullptr && unit.node->cluster_state != nullptr;
    if (has_metastore || copy.kind != CopyKind::partition || !copy.remote) continue;
    if (copy.log && !counted.insert(*copy.log).second) continue;
    counters.remote_segments += copy.remote->segments;
    counters.remote_bytes += copy.remote->bytes;
    if (unit.node == nullptr && !survey.nodes.empty()) {
      survey.remote.without_metastore.push_back(copy.path);
    }
  }
}

}  // namespace

void read_remote_list(Context& in, Unit& unit) {
  const SmallFile file = small_file(in, list_path(unit), tiering::kListBytesMax);
  if (!file.bytes) return;
  tiering::ListFile list = tiering::decode_list(as_chars(*file.bytes));
  if (list.damaged_lines > 0) {
    in.report
        .note(Code::remote_list_damaged, list_path(unit),
              cat("has ", counted_with_commas(list.damaged_lines, "damaged line")))
        .remedy = kListRemedy;
  }
  unit.listed = std::move(list.segments);
  if (unit.listed.empty()) return;
  CopyRemote& remote = unit.copy.remote.emplace();
  remote.offsets.from = unit.listed.front().base.value();
  for (const tiering::RemoteSegment& segment : unit.listed) {
    remote.offsets = {std::min(remote.offsets.from, segment.base.value()),
                      std::max(remote.offsets.to, segment.end.value())};
    ++remote.segments;
    remote.bytes += segment.object_bytes();
  }
}

void check_remote_logs(Survey& survey) {
  for (Unit& unit : survey.units) {
    if (unit.type != Unit::Type::copy) continue;
    excuse_absent_records(unit, find_remote_log(unit));
    if (!is_replica(unit)) continue;
    adjust_remedies(unit);
    compare_list(unit);
    compare_ends(unit);
  }
  plan_store_check(survey);
}

}  // namespace narad::fsck
