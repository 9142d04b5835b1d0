// The part of Relief that makes room for copies of partitions. Room is free space plus what can
// certainly be freed.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "internal/core/model/disks/disk_space.h"
#include "internal/messages/freeing/relief.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"

namespace narad::freeing {
namespace {

constexpr Nanos kRoomPatience = std::chrono::seconds(10);
constexpr Nanos kRoomRetryDelay = std::chrono::milliseconds(200);
constexpr std::uint64_t kSmallCopyBytes = 1U << 20U;  // such a copy needs no room of its own
constexpr std::size_t kTroublesMax = 10;

// Returns the node's replica of the partition, unless it is in sync or gone.
const PartitionReplica* new_replica(const metastore::State& view, const TopicPartition& id,
                                    const std::string& node) {
  const Assignment* row = view.assignment(id.topic, id.partition);
  const PartitionReplica* own = row != nullptr && row->used ? row->replica_on(node) : nullptr;
  return own != nullptr && !row->is_in_sync(*own) ? own : nullptr;
}

// Returns nullopt if the partition cannot become smaller.
std::optional<wire::FreeRequest> request_to_fit(const metastore::State& view,
                                                const TopicPartition& id, std::uint64_t bytes) {
  const Assignment* row = view.assignment(id.topic, id.partition);
  if (row == nullptr || !row->used || row->remote.active() || bytes == 0 ||
      !view.topics.find(id.topic)->topic.freed_after_ms())
    return std::nullopt;
  return wire::FreeRequest{id, row->incarnation, Offset(UINT64_MAX), Offset(UINT64_MAX), {}, bytes};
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

Task<Result<void>> Relief::make_room_for(TopicPartition id, placement::AskSize ask_size,
                                         std::uint32_t max_disk_percent) {
  const std::string& self = uses_.partitions.data().identity().node_id;
  const metastore::ViewPtr view = uses_.metastore.view();
  const PartitionReplica* replica = new_replica(*view, id, self);
  if (replica == nullptr) co_return ok();
  // A call that is repeated must not wait again, or the copy would never begin.
  const auto [known, is_first] = incoming_.try_emplace(id);
  if (!is_first && known->second.refusal.empty()) co_return ok();
  const Assignment& row = *view->assignment(id.topic, id.partition);
  const std::uint64_t size = (co_await ask_size(row.owner_node, id, row.incarnation)).value_or(0);
  incoming_[id] = {size};
  if (size < kSmallCopyBytes) co_return ok();
  const std::vector<Volume> volumes = co_await measure_volumes();
  const auto volume = std::ranges::find_if(
      volumes, [&](const Volume& v) { return std::ranges::count(v.disks, replica->disk) > 0; });
  if (volume == volumes.end()) co_return ok();
  // The new log replaces the files that a replica has.
  const auto growth = [this](const TopicPartition& of, std::uint64_t bytes) {
    const auto there = replicas_.find(of);
    return bytes - std::min(bytes, there != replicas_.end() ? there->second.bytes : 0);
  };
  std::uint64_t needed = kept_from_copies(volume->space.total, max_disk_percent);
  for (const auto& [other, copy] : incoming_) {
    const PartitionReplica* place = new_replica(*view, other, self);
    if (place != nullptr && place->disk == replica->disk && copy.refusal.empty())
      needed += growth(other, copy.bytes);
  }
  const std::uint64_t available = volume->space.available;
  if (available >= needed) co_return ok();
  // Beyond this, the node would refuse messages.
  const std::uint64_t spare = DiskRoom{volume->space.total, available}.spare();
  const bool fits = growth(id, size) <= spare;
  const std::string refusal =
      cat("the replica of ", to_string(id), " takes ", format_bytes(size), ", and the disk ",
          uses_.partitions.data().disk(replica->disk)->path, " has room for ", format_bytes(spare));
  if (!fits) incoming_[id].refusal = refusal;
  if (!co_await make_room_on(replica->disk, needed)) {
    const std::uint64_t room = fits ? size - std::min(size, needed - available) : spare;
    (void)co_await shrink(std::move(id), room);
  }
  if (fits) co_return ok();
  co_return Error(Errc::unavailable, refusal, ENOSPC);
}

std::vector<std::string> Relief::troubles() const {
  std::vector<std::string> lines;
  for (const auto& [id, copy] : incoming_) {
    if (!copy.refusal.empty() && lines.size() < kTroublesMax)
      lines.push_back("room: " + copy.refusal);
  }
  return lines;
}

Task<bool> Relief::shrink(TopicPartition id, std::uint64_t bytes) {
  const metastore::ViewPtr view = uses_.metastore.view();
  std::optional<wire::FreeRequest> request = request_to_fit(*view, id, bytes);
  if (!request) co_return false;
  std::vector<wire::FreeRequest> requests{std::move(*request)};
  (void)co_await ask(view->assignment(id.topic, id.partition)->owner_node, std::move(requests));
  co_return true;
}

Task<void> Relief::help_misfits(std::vector<placement::Misfit> misfits) {
  if (!any_topic_frees()) co_return;
  const metastore::ViewPtr view = uses_.metastore.view();
  std::map<std::string, std::vector<wire::FreeRequest>> by_owner;
  std::map<std::pair<std::string, std::string>, std::uint64_t> least_missing;  // by node and disk
  for (const placement::Misfit& misfit : misfits) {
    const TopicPartition& id = misfit.partition;
    if (auto request = request_to_fit(*view, id, misfit.room))
      by_owner[view->assignment(id.topic, id.partition)->owner_node].push_back(std::move(*request));
    if (misfit.bytes.value_or(0) <= misfit.room) continue;
    std::uint64_t& least =
        least_missing.try_emplace({misfit.node, misfit.disk}, UINT64_MAX).first->second;
    least = std::min(least, misfit.bytes.value_or(0) - misfit.room);
  }
  ConcurrentTasks calls(env_);
  for (auto& [owner, requests] : by_owner) calls.add(ask(owner, std::move(requests)));
  for (const auto& [place, bytes] : least_missing)
    calls.add(call(place.first, {{}, place.second, bytes}));
  co_await calls.run();
}

Task<Offset> Relief::end_that_fits(TopicPartition id, std::uint64_t bytes) {
  const Result<Survey> found =
      co_await survey(env_, uses_.partitions, uses_.metastore.view(), std::move(id), std::nullopt);
  co_return found ? freeing::end_that_fits(found.value().log, bytes) : Offset(0);
}

void Relief::want_more_room(const std::string& disk, std::uint64_t bytes) {
  for (const Volume& volume : volumes_) {
    if (std::ranges::count(volume.disks, disk) == 0) continue;
    const std::uint64_t wanted = uses_.partitions.health().freeable(disk) + bytes;
    if (finished_on(volume.id).held >= wanted)
      wanted_[disk] = std::max(wanted_[disk], volume.space.available + wanted);
  }
}

}  // namespace narad::freeing
