#pragma once
// StoredFrames tells whether the object store has a frame of a quarantined copy. It reads through
// this node's own access to the store, so the node need not have a replica of the partition. It
// lives for one request, on the node's loop.
#include <memory>
#include <vector>

#include "internal/storage/partition_log/remote_records.h"
#include "pkg/env/env.h"
#include "pkg/seglog/frame.h"

namespace narad::quarantine {

class StoredFrames {
 public:
  // `remote` is null if the partition does not exist.
  StoredFrames(Env& env, std::shared_ptr<RemoteRecords> remote)
      : env_(env), remote_(std::move(remote)) {}

  // Returns whether the partition's remote log has an intact frame of `log` with this header. Makes
  // no request for offsets outside the remote log. Fails with unavailable if the store does.
  Task<Result<bool>> holds(LogId log, seglog::FrameHeader frame);

 private:
  Env& env_;
  const std::shared_ptr<RemoteRecords> remote_;
  RemoteFrames fetched_;                     // the latest
  std::vector<seglog::FrameHeader> intact_;  // its frames with records, ascending
};

}  // namespace narad::quarantine
