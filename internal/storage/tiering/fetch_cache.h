#pragma once
// FetchCache holds the chunks and indexes that this node has fetched from the object store, for all
// its partitions together. What it holds and what it is fetching stay within one limit. Only a
// single chunk that is larger than the whole cache exceeds it. Owned by the Service; runs on the
// node's loop.
#include <list>
#include <map>
#include <memory>
#include <optional>

#include "internal/storage/partition_log/remote_records.h"
#include "internal/storage/tiering/cluster_store.h"
#include "pkg/async/event.h"
#include "pkg/async/task_group.h"

namespace narad::tiering {

// How long a failure is reported before the next request, which spares a store that is down.
inline constexpr Nanos kFailureBackoff = std::chrono::milliseconds(250);

// The state of a request that runs in the background.
struct Attempt {
  Nanos since{0};  // when it began, or when it failed
  std::optional<Error> failure = {};

  // Returns what a reader is told meanwhile.
  Error pending(Nanos now) const;
  bool may_repeat(Nanos now) const { return failure && now - since >= kFailureBackoff; }
};

class FetchCache {
 public:
  FetchCache(Env& env, ClusterStore& store, std::uint64_t bytes_max)
      : env_(env), store_(store), bytes_max_(bytes_max), changed_(env), tasks_(env) {}

  struct Object {
    std::string prefix;
    RemoteSegment segment;
    std::uint64_t id = 0;
    Object(std::string key_prefix, const RemoteSegment& s);
  };
  enum class Use : std::uint8_t { prefetch, read };
  // Returns the frames that hold the offset if they are here. Otherwise begins to fetch them, and
  // fails like RemoteRecords::try_prefetch(). For a sequential reader it also fetches the next
  // chunks, from `next` too unless that is null.
  Result<RemoteFrames> find(const Object& object, Offset offset, const RemoteSegment* next,
                            Use use);

  // Notified when a fetch has ended.
  Event& changed() { return changed_; }
  std::uint64_t bytes() const { return bytes_; }
  // Frees what nobody has asked for in the last minute.
  void drop_idle();
  Task<void> stop() { return tasks_.stop(); }

 private:
  using Key = std::pair<std::uint64_t, std::size_t>;  // object id; chunk number, or kIndex
  using IndexPtr = std::shared_ptr<const ObjectIndex>;
  static constexpr std::size_t kIndex = SIZE_MAX;
  struct Entry {
    std::optional<Attempt> attempt;  // unset once the content is here
    IndexPtr index;  // a chunk has it too, so that it is of use after the index has been evicted
    std::shared_ptr<const std::string> bytes;
    std::uint64_t cost = 0;
    Nanos used{0};
    bool unread = true;
    bool awaited = false;  // a reader has asked for it, and not only a read-ahead
    bool read_ahead_done = false;
    std::list<Key>::iterator rank;
    bool loading() const { return attempt && !attempt->failure; }
  };

  Result<IndexPtr> find_index(const Object& object);
  // Returns the entry, and begins to load it if necessary. Returns null if there is no room.
  // `index` is null for kIndex.
  Entry* want(const Object& object, std::size_t number, const IndexPtr& index, bool awaited);
  Result<const Entry*> ready(const Object& object, std::size_t number, const IndexPtr& index,
                             Use use);
  bool make_room(std::uint64_t bytes);
  void read_ahead(const Object& object, const IndexPtr& index, std::size_t number,
                  const RemoteSegment* next);
  Task<void> load(Object object, std::size_t number, Chunk chunk);
  Task<Result<void>> load_index(Object object, Entry& entry);
  Task<Result<void>> load_chunk(Object object, Chunk chunk, Entry& entry);
  void erase(Key key);

  Env& env_;
  ClusterStore& store_;
  const std::uint64_t bytes_max_;
  std::map<Key, Entry> entries_;  // an entry is never erased while it loads
  std::list<Key> by_use_;         // the next one to evict is first
  std::uint64_t bytes_ = 0;
  std::uint64_t unread_bytes_ = 0;
  std::size_t loads_ = 0;
  Event changed_;
  TaskGroup tasks_;
};

}  // namespace narad::tiering
