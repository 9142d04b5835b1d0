#pragma once
// The check behind `narad fsck --remote`: compares an object store with what the checked
// directories expect of it. Unlike the other checks, it runs on an event loop. It only reads.
#include <optional>

#include "internal/offline/fsck/remote_plan.h"
#include "internal/offline/fsck/report.h"
#include "pkg/objstore/store.h"

namespace narad::fsck {

struct StoreCheckOptions {
  // Read the whole objects, and not only their sizes and indexes.
  bool payloads = true;
  // The present time. With it, objects that would have expired by now may be missing.
  std::optional<UnixMillis> now = std::nullopt;
  std::uint64_t read_bytes_max = 8u << 20;  // of one request
};

// Stops at the first request that the store fails, and reports the rest as unchecked. `env` and
// `store` must outlive the task.
Task<Report> check_store(Env& env, objstore::Store& store, RemotePlan plan,
                         StoreCheckOptions options = {});

}  // namespace narad::fsck
