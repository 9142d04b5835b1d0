// The part of Relief that makes room for copies of partitions. Room is free space plus what can
// certainly be freed.
#include <algorithm>
#include <utility>

#include "internal/core/model/disks/disk_space.h"
#include "internal/messages/freeing/relief.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::freeing {
namespace {

constexpr Nanos kRoomPatience = std::chrono::seconds(10);
constexpr Nanos kRoomRetryDelay = std::chrono::milliseconds(200);

// Returns the node's replica of the partition, unless it is in sync or gone.
const PartitionReplica* new_replica(const metastore::State& view, const TopicPartition& id,
                                    const std::string& node) {
  const Assignment* row = view.assignment(id.topic, id.partition);
  const PartitionReplica* own = row != nullptr && row->used ? row->replica_on(node) : nullptr;
  return own != nullptr && !row->is_in_sync(*own) ? own : nullptr;
}

}  // namespace

void Relief::publish_freeable(const std::vector<Volume>& volumes) {
  std::map<std::uint64_t, std::uint64_t> by_volume;
  for (const auto& [id, replica] : replicas_) by_volume[replica.volume] += replica.freeable_bytes;
  std::map<std::string, std::uint64_t> by_disk;
  for (const Volume& volume : volumes) {
    for (const std::string& disk : volume.disks) by_disk[disk] = by_volume[volume.id];
  }
  uses_.partitions.health().set_freeable(std::move(by_disk));
  std::erase_if(incoming_, [this](const auto& item) {
    return new_replica(*uses_.metastore.view(), item.first,
                       uses_.partitions.data().identity().node_id) == nullptr;
  });
}

std::uint64_t Relief::freeable_in(const TopicPartition& id) const {
  const auto at = replicas_.find(id);
  return at != replicas_.end() ? at->second.freeable_bytes : 0;
}

Task<bool> Relief::make_room_on(std::string disk, std::uint64_t available) {
  for (const Deadline until = Deadline::after(env_, kRoomPatience); any_topic_frees();) {
    wanted_[disk] = std::max(wanted_[disk], available);
    co_await await_round(until);
    for (const Volume& volume : co_await measure_volumes()) {
      if (std::ranges::count(volume.disks, disk) > 0 && volume.space.available >= available)
        co_return true;
    }
    if (uses_.partitions.health().freeable(disk) == 0 || until.passed(env_)) break;
    co_await sleep_for(env_, kRoomRetryDelay);
  }
  co_return false;
}

Task<void> Relief::make_room_for(TopicPartition id, placement::AskSize ask_size,
                                 std::uint32_t max_disk_percent) {
  const std::string& self = uses_.partitions.data().identity().node_id;
  const metastore::ViewPtr view = uses_.metastore.view();
  const PartitionReplica* replica = new_replica(*view, id, self);
  // A call that is repeated must not wait again, or the copy would never begin.
  if (replica == nullptr || !any_topic_frees() || !incoming_.try_emplace(id, 0).second) co_return;
  const Assignment& row = *view->assignment(id.topic, id.partition);
  const std::optional<std::uint64_t> size = co_await ask_size(row.owner_node, id, row.incarnation);
  incoming_[id] = size.value_or(0);
  const auto volume = std::ranges::find_if(
      volumes_, [&](const Volume& v) { return std::ranges::count(v.disks, replica->disk) > 0; });
  if (volume == volumes_.end()) co_return;
  std::uint64_t needed = kept_from_copies(volume->space.total, max_disk_percent);
  for (const auto& [other, bytes] : incoming_) {
    const PartitionReplica* place = new_replica(*view, other, self);
    if (place == nullptr || place->disk != replica->disk) continue;
    const auto known = replicas_.find(other);
    needed += bytes - std::min(bytes, known != replicas_.end() ? known->second.bytes : 0);
  }
  if (volume->space.available >= needed || co_await make_room_on(replica->disk, needed)) co_return;
  std::vector<TopicPartition> ids{std::move(id)};
  (void)co_await shrink(std::move(ids));
}

Task<bool> Relief::shrink(std::vector<TopicPartition> ids) {
  const metastore::ViewPtr view = uses_.metastore.view();
  std::map<std::string, std::vector<wire::FreeRequest>> by_owner;
  for (TopicPartition& id : ids) {
    const Assignment* row = view->assignment(id.topic, id.partition);
    if (row == nullptr || !row->used || row->remote.active() ||
        !view->topics.find(id.topic)->topic.freed_after_ms())
      continue;
    by_owner[row->owner_node].push_back(
        {std::move(id), row->incarnation, Offset(UINT64_MAX), Offset(UINT64_MAX)});
  }
  ConcurrentTasks calls(env_);
  for (auto& [owner, requests] : by_owner) calls.add(ask(owner, std::move(requests)));
  co_await calls.run();
  co_return !by_owner.empty();
}

}  // namespace narad::freeing
