#include "internal/messages/broker/dead_letter_room.h"

#include "internal/core/model/disks/disk_space.h"
#include "internal/core/model/messages/attributes.h"
#include "pkg/base/text.h"
#include "pkg/env/blocking.h"

namespace narad::broker {

bool are_dead_letters(const CommitBatch& batch) {
  if (batch.origin != OriginId(0) || batch.records.empty()) return false;
  const std::string& encoded = batch.records.front().message->attributes;
  return !encoded.empty() && !is_returned(encoded) && !decode_attributes(encoded).origins.empty();
}

Task<Result<void>> check_room_for_dead_letters(Env& env, const std::string& directory,
                                               const CommitBatch& batch) {
  // Other partitions, and other owners, may be writing to the same disks.
  constexpr std::uint64_t kConcurrentBatches = 8;
  std::uint64_t bytes = 0;
  for (const CommitRecord& record : batch.records) bytes += record.message->bytes();
  if (batch.records.size() > 1) bytes *= kConcurrentBatches;
  auto job = [&fs = env.fs, directory] { return fs.space(directory); };
  const auto space = co_await blocking(env, "room for dead letters", std::move(job));
  if (!space) co_return ok();
  const std::uint64_t kept = kept_from_dead_letters(space.value().total);
  if (space.value().available >= kept + bytes) co_return ok();
  co_return Error(
      Errc::unavailable,
      cat("the disk of ", directory, " is nearly full: ", format_bytes(space.value().available),
          " are left, and dead letters leave ", format_bytes(kept), " free"));
}

}  // namespace narad::broker
