#pragma once
// Uploader uploads the sealed segments of the partitions that this node owns, and records each one
// in the metastore. A partition's segments go in order, and the partitions take turns. Owned by the
// Service; runs on the node's loop.
#include <deque>
#include <set>

#include "internal/storage/tiering/context.h"

namespace narad::tiering {

class Uploader {
 public:
  explicit Uploader(Context& context) : context_(context), queued_(context.env) {}

  // Says that the partition has a segment to upload.
  void request(const TopicPartition& id);
  // Uploads one segment at a time until it is cancelled. Run it Options::max_uploads times.
  Task<void> work();

 private:
  // Returns whether it has uploaded a segment.
  Task<Result<bool>> upload_next(TopicPartition id);
  Task<Result<void>> record(Place planned, RemoteSegment segment);
  Task<void> throttle(std::uint64_t bytes);

  Context& context_;
  std::deque<TopicPartition> queue_;
  std::set<TopicPartition> taken_;  // in the queue, or being uploaded
  Nanos throttled_until_{0};
  Event queued_;
};

}  // namespace narad::tiering
