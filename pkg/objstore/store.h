#pragma once
// Store is the interface of an object store. Keys (keys.h) are relative to the configured prefix or
// directory. A store is used on a single loop, and must outlive its calls. Any number of calls may
// run at once, and each may be cancelled.
//
// Every call ends if it makes no progress, and returns one of two errors:
//   not_found    the store works, and does not have the object
//   unavailable  anything else, including a missing bucket or root; the text names the cause
//
// A put or a remove that fails or is cancelled may still take effect, even later.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "pkg/async/task.h"
#include "pkg/objstore/keys.h"
#include "pkg/objstore/lifecycle.h"
#include "pkg/objstore/sha256.h"

namespace narad::objstore {

struct Content {
  std::shared_ptr<const std::string> bytes;  // not null
  Sha256 sha256;                             // of `bytes`; the caller computes it off the loop
};

struct Head {
  std::uint64_t bytes = 0;
  std::vector<Expiry> announced = {};  // see Lifecycle::expiry_of()
  bool is_archived() const {
    return std::ranges::count(announced, Expiry::Kind::archived, &Expiry::kind) > 0;
  }
  // `bytes` may then be the size of a stub that stands for the object until it is restored.
  bool may_be_archived() const {
    return is_archived() ||
           std::ranges::count(announced, Expiry::Kind::transitioned, &Expiry::kind) > 0;
  }
};

class Store {
 public:
  virtual ~Store() = default;

  // Creates or replaces an object atomically. It is durable on success. REQUIRES: no object's key
  // is a directory of another object's key.
  virtual Task<Result<void>> put(std::string key, Content content) = 0;
  // Returns exactly the bytes of `range`, or an error. It does not detect damaged content.
  virtual Task<Result<std::string>> get(std::string key, ByteRange range) = 0;
  virtual Task<Result<Head>> head(std::string key) = 0;
  Task<Result<std::uint64_t>> size_of(std::string key);
  // Succeeds also if the object is missing.
  virtual Task<Result<void>> remove(std::string key) = 0;
  // Returns the first objects, at any depth, whose keys begin with `prefix` and are greater than
  // `after`. `prefix` is empty or ends with '/'. Names that are not valid keys are left out.
  virtual Task<Result<Page>> list(std::string prefix, std::string after) = 0;
  // The same, for a caller that needs only `count` objects. The page may have more, or fewer.
  virtual Task<Result<Page>> list_first(std::string prefix, std::string after, std::size_t count);
  // Returns the bucket's rules, or none if the store refuses to show them. Fails only if another
  // attempt may succeed.
  virtual Task<Result<std::vector<LifecycleRule>>> lifecycle_rules();
  // Describes the store for messages. It contains no secret.
  virtual std::string name() const = 0;
};

// Hashes `text` at once, so it must be short.
Content content_of(std::string text);

// Returns the time that a transfer may take: ten seconds, and two more for each MiB.
inline Nanos time_allowed(std::uint64_t bytes) {
  return std::chrono::seconds(10 + std::min<std::uint64_t>(bytes >> 19, 86'400));
}

}  // namespace narad::objstore
