#include "internal/testing/simtest/checks/freeing_watch.h"

#include <algorithm>

#include "internal/core/model/messages/attributes.h"
#include "pkg/base/text.h"
#include "pkg/seglog/closed_log.h"

namespace narad::simtest::swarm {
namespace {

std::int64_t number_of(Offset offset) { return static_cast<std::int64_t>(offset.value()); }

}  // namespace

void FreeingWatch::look(node::Node& node, const metastore::State& newest, Time now) {
  auto replicas = node.partitions().followed_now();
  for (auto& owned : node.partitions().open_now()) replicas.push_back(std::move(owned));
  for (const auto& open : replicas) {
    const Assignment* row = newest.assignment(open->id.topic, open->id.partition);
    if (row == nullptr || row->incarnation != open->incarnation) continue;
    const Offset local = open->log->local_oldest();
    const Offset gone = local > row->remote.end ? local : std::min(local, row->remote.start);
    Log& log = logs_[{open->incarnation, open->id.partition}];
    if (gone > log.gone_below) {
      removals_[to_hex16(open->incarnation.value())].push_back(
          {now, {open->id.partition.value(), number_of(gone)}, number_of(log.local_from)});
      log.gone_below = gone;
    }
    if (!open->follower()) log.local_from = local;
  }
}

void FreeingWatch::before_freeing(node::Node& node, const sim::SimFs& disk,
                                  const TopicPartition& id, Offset below, Time now) {
  const auto open = node.partitions().find_open(id);
  const Assignment* row = node.broker().view()->assignment(id.topic, id.partition);
  if (!open || row == nullptr || !row->remote.active()) return;
  // Once tiering is turned off, no copy will be uploaded.
  if (!node.broker().view()->topics.find(id.topic)->topic.tiered()) return;
  const RemoteLog remote = row->remote;
  const seglog::LogViewPtr view = open->log->view();
  const std::unique_ptr<sim::SimFs> image = disk.clone();
  Removal removal{now, {id.partition.value(), 0}};
  const auto sink = [&](Offset, UnixMillis, const seglog::RecordView& record) {
    const auto carried = carried_from(record.attributes);
    if (carried && carried->offset >= remote.start && carried->offset < std::min(below, remote.end))
      removal.unsafe_copies.push_back(to_string(MessageId::from_bytes(record.id)));
  };
  for (seglog::ReadRequest request{
           .from = std::max(view->oldest(), remote.end), .position = {}, .index = {}};
       request.from < view->hwm;) {
    const auto read = seglog::read_records(*image, open->directory, *view, request, sink);
    if (!read) break;
    request.from = read.value().next;
  }
  removals_[to_hex16(open->incarnation.value())].push_back(std::move(removal));
}

}  // namespace narad::simtest::swarm
