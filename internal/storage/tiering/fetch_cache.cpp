#include "internal/storage/tiering/fetch_cache.h"

#include "internal/core/model/disks/store_errors.h"
#include "pkg/base/checksum.h"

namespace narad::tiering {
namespace {

constexpr std::size_t kLoadsMax = 32;
constexpr std::size_t kChunksAhead = 4;
constexpr std::uint64_t kEntryCost = 512;  // beyond the entry's content
// A consumer polls for what it has asked for. Without this protection, many consumers could evict
// each other's chunks for ever.
constexpr Nanos kKeptForReader = std::chrono::milliseconds(500);
constexpr Nanos kIdleMax = std::chrono::minutes(1);

bool is_permanent(const Error& error) {
  return error.code() == Errc::not_found || error.code() == Errc::data_loss;
}

// A scan of a chunk without bytes reports all its offsets as lost.
Chunk empty_chunk(const RemoteSegment& segment) {
  return {0, 0, segment.base, segment.end, xxh3({}, segment.log.value())};
}

}  // namespace

Error Attempt::pending(Nanos now) const {
  if (failure) return *failure;
  if (now - since < kStoreWaitMax) return store_fetching();
  return store_failure(cat("no response within ", format_duration(kStoreWaitMax)));
}

FetchCache::Object::Object(std::string key_prefix, const RemoteSegment& s)
    : prefix(std::move(key_prefix)), segment(s), id(xxh3(as_bytes(prefix), id_of(s))) {}

Result<RemoteFrames> FetchCache::find(const Object& object, Offset offset,
                                      const RemoteSegment* next, Use use) {
  NARAD_TRY(const IndexPtr index, find_index(object));
  const std::size_t number = index->chunk_of(offset);
  const Chunk& chunk = index->chunks[number];
  NARAD_TRY(const Entry* entry, ready(object, number, index, use));
  RemoteFrames frames{object.segment.log, chunk.base, chunk.end, entry->bytes};
  read_ahead(object, index, number, next);
  return frames;
}

Result<FetchCache::IndexPtr> FetchCache::find_index(const Object& object) {
  const auto own = entries_.find({object.id, kIndex});
  const auto first = entries_.lower_bound({object.id, 0});
  if ((own == entries_.end() || own->second.attempt) && first != own && first != entries_.end() &&
      first->first.first == object.id)
    return first->second.index;
  NARAD_TRY(const Entry* listed, ready(object, kIndex, nullptr, Use::read));
  return listed->index;
}

Result<const FetchCache::Entry*> FetchCache::ready(const Object& object, std::size_t number,
                                                   const IndexPtr& index, Use use) {
  if (tasks_.stopping()) return Error(Errc::unavailable, "the node is shutting down");
  Entry* entry = want(object, number, index, true);
  if (entry == nullptr)
    return store_error(Errc::busy, "other reads are using all of tiering.cache_bytes");
  if (entry->attempt) return entry->attempt->pending(env_.clock.mono());
  if (!entry->unread) entry->used = env_.clock.mono();
  if (use == Use::read && std::exchange(entry->unread, false)) unread_bytes_ -= entry->cost;
  by_use_.splice(by_use_.end(), by_use_, entry->rank);
  return entry;
}

FetchCache::Entry* FetchCache::want(const Object& object, std::size_t number, const IndexPtr& index,
                                    bool awaited) {
  const Key key{object.id, number};
  const Nanos now = env_.clock.mono();
  if (const auto found = entries_.find(key); found != entries_.end()) {
    Entry& entry = found->second;
    entry.awaited |= awaited;
    if (!entry.attempt || !entry.attempt->may_repeat(now)) return &entry;
    erase(key);
  }
  const Chunk chunk = number == kIndex ? Chunk() : index->chunks[number];
  // A decoded index takes twice the space of its bytes.
  const std::uint64_t cost =
      kEntryCost + (number == kIndex ? 2 * object.segment.index_bytes : chunk.bytes);
  if (!awaited && (loads_ >= kLoadsMax / 2 || unread_bytes_ + cost > bytes_max_ / 2))
    return nullptr;
  if (loads_ >= kLoadsMax || !make_room(cost)) return nullptr;
  Entry& entry = entries_[key];
  entry.attempt = Attempt{now};
  entry.index = index;
  entry.cost = cost;
  entry.awaited = awaited;
  entry.rank = by_use_.insert(by_use_.end(), key);
  bytes_ += cost;
  unread_bytes_ += cost;
  ++loads_;
  tasks_.spawn("tiering: fetch", load(object, number, chunk));
  return &entry;
}

bool FetchCache::make_room(std::uint64_t bytes) {
  const Nanos now = env_.clock.mono();
  for (auto at = by_use_.begin(); at != by_use_.end() && bytes_ + bytes > bytes_max_;) {
    const Key key = *at++;
    const Entry& entry = entries_.at(key);
    const bool kept = entry.awaited && entry.unread && now - entry.used < kKeptForReader;
    if (!entry.loading() && !kept) erase(key);
  }
  return bytes_ + bytes <= bytes_max_ || entries_.empty();
}

void FetchCache::read_ahead(const Object& object, const IndexPtr& index, std::size_t number,
                            const RemoteSegment* next) {
  if (std::exchange(entries_.at({object.id, number}).read_ahead_done, true)) return;
  if (number > 0) {
    // A reader is sequential if it has come from the chunk before, and it will not need that again.
    const auto before = entries_.find({object.id, number - 1});
    if (before != entries_.end() && !before->second.unread) {
      by_use_.splice(by_use_.begin(), by_use_, before->second.rank);
    } else if (!entries_.contains({object.id, number + 1})) {
      return;
    }
  }
  std::size_t left = kChunksAhead;
  for (std::size_t n = number + 1; n < index->chunks.size() && left > 0; ++n, --left) {
    if (want(object, n, index, false) == nullptr) return;
  }
  if (left == 0 || next == nullptr) return;
  const Object following(object.prefix, *next);
  const Entry* listed = want(following, kIndex, nullptr, false);
  if (listed == nullptr || listed->attempt) return;
  const IndexPtr its = listed->index;
  for (std::size_t n = 0; n < std::min(left, its->chunks.size()); ++n)
    (void)want(following, n, its, false);
}

Task<void> FetchCache::load(Object object, std::size_t number, Chunk chunk) {
  Entry& entry = entries_.at({object.id, number});
  Task<Result<void>> request =
      number == kIndex ? load_index(object, entry) : load_chunk(object, chunk, entry);
  const Result<void> loaded = co_await std::move(request);
  --loads_;
  entry.used = env_.clock.mono();
  if (loaded) {
    entry.attempt.reset();
  } else {
    entry.attempt = Attempt{entry.used, loaded.error().with_code(Errc::unavailable)};
    const std::uint64_t freed = std::exchange(entry.cost, kEntryCost) - kEntryCost;
    bytes_ -= freed;
    unread_bytes_ -= freed;
  }
  changed_.notify_all();
}

Task<Result<void>> FetchCache::load_index(Object object, Entry& entry) {
  const RemoteSegment& segment = object.segment;
  Result<ObjectIndex> index = ObjectIndex{segment.log, {empty_chunk(segment)}};
  if (!segment.given_up()) {
    auto fetched = co_await store_.get_index(object.prefix, segment);
    if (fetched || !is_permanent(fetched.error())) {
      index = std::move(fetched);
    } else {
      NARAD_CO_TRY(co_await store_.given_up(object.prefix, {segment.base, segment.end},
                                            fetched.error().text()));
    }
  }
  if (!index) co_return index.error();
  entry.index = std::make_shared<const ObjectIndex>(std::move(index).value());
  co_return ok();
}

Task<Result<void>> FetchCache::load_chunk(Object object, Chunk chunk, Entry& entry) {
  const RemoteSegment& segment = object.segment;
  auto bytes = co_await store_.get_chunk(object.prefix, segment, chunk);
  if (!bytes && is_permanent(bytes.error())) {
    NARAD_CO_TRY(
        co_await store_.given_up(object.prefix, {segment.base, segment.end}, bytes.error().text()));
    // The frames have checksums of their own, so a scan still finds the intact ones.
    bytes = co_await store_.get(object.prefix + name_of(segment), {chunk.at, chunk.bytes});
    if (!bytes && bytes.error().code() == Errc::not_found) bytes = std::string();
  }
  if (!bytes) co_return bytes.error();
  entry.bytes = std::make_shared<const std::string>(std::move(bytes).value());
  co_return ok();
}

void FetchCache::erase(Key key) {
  const auto at = entries_.find(key);
  bytes_ -= at->second.cost;
  if (at->second.unread) unread_bytes_ -= at->second.cost;
  by_use_.erase(at->second.rank);
  entries_.erase(at);
}

void FetchCache::drop_idle() {
  for (auto at = by_use_.begin(); at != by_use_.end();) {
    const Key key = *at++;
    const Entry& entry = entries_.at(key);
    if (!entry.loading() && env_.clock.mono() - entry.used > kIdleMax) erase(key);
  }
}

}  // namespace narad::tiering
