#include "internal/testing/simtest/checks/freeing_watch.h"

#include <algorithm>

#include "internal/storage/partition_log/stand_in_index.h"
#include "pkg/base/text.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/stand_in.h"

namespace narad::simtest::swarm {
namespace {

std::int64_t number_of(Offset offset) { return static_cast<std::int64_t>(offset.value()); }

// Returns the committed frames of stand-ins in the local segments that end above `from`.
std::vector<seglog::StandInFrame> stand_ins_on(const sim::SimFs& disk, const Partition& log,
                                               Offset from) {
  std::vector<seglog::StandInFrame> frames;
  const seglog::LogViewPtr view = log.view();
  if (!view->last_stand_ins || view->last_stand_ins->offset < from) return frames;
  std::vector<seglog::SegmentInfo> segments = *view->sealed;
  segments.push_back(view->active);
  for (const seglog::SegmentInfo& segment : segments) {
    if (segment.end <= from) continue;
    const std::string path = join_path(log.directory(), seglog::segment_name(segment.base));
    const Bytes bytes = disk.seen_bytes(path).value_or(Bytes());
    seglog::MemorySource source(bytes);
    auto scan = seglog::scan_stand_ins(source, {.log = view->log,
                                                .expected = segment.base,
                                                .bytes = bytes.size(),
                                                .end = segment.end,
                                                .name = path});
    if (scan) std::ranges::move(scan.value().frames, std::back_inserter(frames));
  }
  std::erase_if(frames, [&](const seglog::StandInFrame& frame) { return frame.end() > log.hwm(); });
  return frames;
}

}  // namespace

void FreeingWatch::note_stand_ins(const std::string& node, const sim::SimFs& disk,
                                  const storage::OpenPartition& open) {
  Log& log = logs_[{open.incarnation, open.id.partition}];
  Offset& read_to = log.read_to[node];
  // A tiered log can write, upload and remove a segment between two looks.
  if (const Offset local = open.log->first_local_segment().base;
      read_to < local && !open.follower()) {
    for (const auto& [first, own] : open.log->stand_ins().newest()) {
      if (own >= read_to && own < local) log.stand_ins[first] = std::max(log.stand_ins[first], own);
    }
  }
  for (const seglog::StandInFrame& frame :
       stand_ins_on(disk, *open.log, std::exchange(read_to, open.log->hwm()))) {
    for (std::size_t i = 0; i < frame.table.originals.size(); ++i) {
      Offset& own = log.stand_ins[frame.table.originals[i].offset];
      own = std::max(own, frame.at.offset.plus(i));
    }
  }
}

void FreeingWatch::look(node::Node& node, const sim::SimFs& disk, const metastore::State& newest,
                        Time now) {
  auto replicas = node.partitions().followed_now();
  for (auto& owned : node.partitions().open_now()) replicas.push_back(std::move(owned));
  for (const auto& open : replicas) {
    const Assignment* row = newest.assignment(open->id.topic, open->id.partition);
    if (row == nullptr || row->incarnation != open->incarnation) continue;
    const Offset local = open->log->first_local_segment().base;
    const Offset gone = local > row->remote.end ? local : std::min(local, row->remote.start);
    note_stand_ins(node.partitions().data().identity().node_id, disk, *open);
    Log& log = logs_[{open->incarnation, open->id.partition}];
    if (gone > log.gone_below) {
      Removal removal{
          now, {open->id.partition.value(), number_of(gone)}, number_of(log.local_from)};
      for (const auto& [first, own] : log.stand_ins) {
        if (own >= log.local_from) removal.local_stand_ins.insert(number_of(first));
      }
      std::erase_if(log.stand_ins, [gone](const auto& item) { return item.second < gone; });
      for (const auto& [first, own] : log.stand_ins) removal.stragglers.insert(number_of(first));
      removals_[to_hex16(open->incarnation.value())].push_back(std::move(removal));
      log.gone_below = gone;
    }
    if (!open->follower()) log.local_from = local;
  }
}

void FreeingWatch::before_freeing(node::Node& node, const sim::SimFs& disk,
                                  const TopicPartition& id, Offset below, Time now) {
  const auto open = node.partitions().find_open(id);
  const Assignment* row = node.broker().view()->assignment(id.topic, id.partition);
  if (!open || row == nullptr) return;
  note_stand_ins(node.partitions().data().identity().node_id, disk, *open);
  if (!row->remote.active()) return;
  // Once tiering is turned off, no copy will be uploaded.
  if (!node.broker().view()->topics.find(id.topic)->topic.tiered()) return;
  const RemoteLog remote = row->remote;
  Removal removal{now, {id.partition.value(), 0}};
  for (const auto& [first, own] : logs_[{open->incarnation, id.partition}].stand_ins) {
    if (own >= remote.end && first >= remote.start && first < std::min(below, remote.end))
      removal.unsafe_stand_ins.insert(number_of(first));
  }
  removals_[to_hex16(open->incarnation.value())].push_back(std::move(removal));
}

}  // namespace narad::simtest::swarm
