#include "internal/messages/broker/commit_room.h"

#include "internal/core/model/messages/attributes.h"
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

// Their sender halves a batch that is refused.
bool are_dead_letters(const CommitBatch& batch) {
  if (batch.origin != OriginId(0) || batch.records.empty()) return false;
  const std::string& encoded = batch.records.front().message->attributes;
  return !encoded.empty() && !is_returned(encoded) && !decode_attributes(encoded).origins.empty();
}

}  // namespace

CommitRoom::Claim::Claim(CommitRoom& room, const CommitBatch& batch)
    : room_(room),
      claimed_(room.claimed_),
      is_single_(batch.records.size() == 1),
      can_shrink_(are_dead_letters(batch)) {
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
  // Producers can fill the disk down to kept_free_bytes(). A batch that keeps its size must still
  // pass then, because its source cannot be freed before that.
  const std::uint64_t needed =
      std::min(is_single_ ? bytes_ : kConcurrentBatches * bytes_,
               can_shrink_ ? UINT64_MAX : (kept_free_bytes(total) - kept) / 2);
  room_.gauges_[volume.value().id].note(spare - std::min(spare, needed), room_.env_.clock.mono());
  if (spare < needed) {
    co_return Error(Errc::unavailable,
                    cat("the disk of ", directory, " is nearly full: ", format_bytes(available),
                        " are left, and this commit needs ", format_bytes(needed), " besides the ",
                        format_bytes(kept), " that are kept for freeing"));
  }
  count();
  co_return ok();
}

}  // namespace narad::broker
