#include "internal/messages/broker/commit_room.h"

#include "pkg/base/text.h"
#include "pkg/env/blocking.h"

namespace narad::broker {
namespace {

// Other owners may be writing to the same disks.
constexpr std::uint64_t kConcurrentBatches = 8;
// Deleted topics stay in the map until it has this many.
constexpr std::size_t kTopicsMax = 100'000;

struct Volume {
  std::uint64_t id;
  DiskSpace space;
};

}  // namespace

CommitRoom::Claim::Claim(CommitRoom& room, const CommitBatch& batch)
    : room_(room), claimed_(room.claimed_), is_single_(batch.records.size() == 1) {
  for (const CommitRecord& record : batch.records) bytes_ += record.message->bytes();
}

void CommitRoom::Claim::count() {
  counted_ = bytes_;
  *claimed_ += counted_;
}

bool CommitRoom::Claim::is_known_to_fit(const std::string& directory) {
  if (bytes_ == 0) return true;
  const auto volume = room_.volumes_.find(parent_path(directory));
  if (volume == room_.volumes_.end() ||
      !room_.gauges_[volume->second].admit(bytes_, room_.env_.clock.mono()))
    return false;
  count();
  return true;
}

Task<Result<void>> CommitRoom::Claim::measure(std::string directory) {
  auto job = [&fs = room_.env_.fs, directory]() -> Result<Volume> {
    NARAD_TRY(const FileStat stat, fs.stat(directory));
    NARAD_TRY(const DiskSpace space, fs.space(directory));
    return Volume{stat.volume, space};
  };
  const auto volume = co_await blocking(room_.env_, "room for a commit", std::move(job));
  if (!volume) co_return ok();  // the commit reports a failing disk
  if (room_.volumes_.size() >= kTopicsMax) room_.volumes_.clear();
  room_.volumes_[parent_path(directory)] = volume.value().id;

  const auto [total, available] =
      std::pair(volume.value().space.total, volume.value().space.available);
  const std::uint64_t kept = kept_for_freeing(total);
  const std::uint64_t spare = available - std::min(available, kept + *claimed_);
  // Freeing begins at kept_free_bytes(), so no margin may reach that far.
  const std::uint64_t margin =
      is_single_ ? 0 : std::min((kConcurrentBatches - 1) * bytes_, kept_free_bytes(total) - kept);
  room_.gauges_[volume.value().id].note(spare - std::min(spare, bytes_ + margin),
                                        room_.env_.clock.mono());
  if (spare < bytes_ + margin) {
    co_return Error(Errc::unavailable,
                    cat("the disk of ", directory, " is nearly full: ", format_bytes(available),
                        " are left, and freeing needs ", format_bytes(kept)));
  }
  count();
  co_return ok();
}

}  // namespace narad::broker
