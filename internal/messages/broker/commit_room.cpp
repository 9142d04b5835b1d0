#include "internal/messages/broker/commit_room.h"

#include <algorithm>
#include <utility>

#include "internal/storage/partitions/follower_room.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/base/assert.h"
#include "pkg/env/blocking.h"
#include "pkg/reasons/reasons.h"

namespace narad::broker {
namespace {

// Deleted topics stay in the map until it has this many.
constexpr std::size_t kTopicsMax = 100'000;

struct Volume {
  std::uint64_t id;
  DiskRoom disk;
};

Error no_room(std::string why) {
  return Error(Errc::unavailable, std::move(why)).with_reason(reasons::kNoRoom);
}

}  // namespace

// A batch that comes straight from a producer cannot be halved.
CommitRoom::Claim::Claim(CommitRoom& room, const CommitBatch& batch)
    : room_(room),
      claimed_(room.claimed_),
      step_(batch.step),
      can_shrink_(batch.records.size() > 1 &&
                  (step_ != CommitStep::produce || batch.origin != OriginId(0))) {
  for (const CommitRecord& record : batch.records) bytes_ += record.message->bytes();
}

RoomDemand CommitRoom::Claim::demand() const {
  return {step_, bytes_, can_shrink_, *claimed_, is_for_drained_child_};
}

void CommitRoom::Claim::count() {
  NARAD_ASSERT(counted_ == 0, "a claim gives its bytes back only once");
  counted_ = bytes_;
  *claimed_ += counted_;
}

bool CommitRoom::Claim::is_known_to_fit(const storage::OpenPartition& partition) {
  if (bytes_ == 0) return true;
  const auto* followers = partition.role ? partition.role->follower_room() : nullptr;
  if (followers != nullptr && !followers->is_known_to_fit(demand())) return false;
  const auto volume = room_.volumes_.find(parent_path(partition.directory));
  if (volume == room_.volumes_.end() ||
      !room_.gauges_[volume->second].admit(bytes_, room_.env_.clock.mono()))
    return false;
  count();
  return true;
}

Task<Result<void>> CommitRoom::Claim::measure(std::shared_ptr<storage::OpenPartition> partition,
                                              bool frees) {
  is_for_drained_child_ = step_ == CommitStep::copy_to_child && frees &&
                          partition->delivery->stats().backlog() < kNearlyDrained;
  const auto role = partition->role;  // the partition drops it when it closes
  storage::FollowerRoom* const followers = role ? role->follower_room() : nullptr;
  if (followers && !followers->is_known_to_fit(demand())) co_await followers->ask_for_room();
  auto job = [&fs = room_.env_.fs, directory = partition->directory]() -> Result<Volume> {
    NARAD_TRY(const FileStat stat, fs.stat(directory));
    NARAD_TRY(const DiskSpace space, fs.space(directory));
    return Volume{stat.volume, {space.total, space.available}};
  };
  const auto volume = co_await blocking(room_.env_, "room for a commit", std::move(job));
  if (!volume) co_return ok();  // the commit reports a failing disk
  if (room_.volumes_.size() >= kTopicsMax) room_.volumes_.clear();
  room_.volumes_[parent_path(partition->directory)] = volume.value().id;

  const DiskRoom disk = volume.value().disk;
  const RoomDemand wanted = demand();
  // The gauge admits commits of every step.
  const std::uint64_t taken = RoomDemand{CommitStep::produce}.kept(disk) + wanted.needed();
  room_.gauges_[volume.value().id].note(disk.available - std::min(disk.available, taken),
                                        room_.env_.clock.mono());
  if (!wanted.fits(disk)) {
    const Error refusal = no_room(wanted.shortage(partition->directory, disk));
    if (partition->role && is_short_of_room(disk)) partition->role->seek_room(refusal);
    co_return refusal;
  }
  if (auto why = followers ? followers->shortage(wanted) : std::nullopt)
    co_return no_room(std::move(*why));
  count();
  co_return ok();
}

}  // namespace narad::broker
