#include "internal/storage/tiering/cluster_store.h"

#include <algorithm>

#include "internal/core/model/feature_level.h"
#include "internal/core/model/store_errors.h"
#include "pkg/base/text.h"
#include "pkg/metrics/registry.h"

namespace narad::tiering {
namespace {

constexpr Nanos kMarkerValid = std::chrono::seconds(10);

Error not_configured() {
  return store_failure("tiering.store is not set on this node. Give every node the same store");
}

}  // namespace

ClusterStore::ClusterStore(Env& env, std::unique_ptr<objstore::Store> store,
                           metastore::Proposer& metastore, metrics::Registry& registry)
    : env_(env), store_(std::move(store)), metastore_(metastore), registry_(registry) {
  if (!store_) return;
  // The series exist from the start, so that their first increase shows in a rate.
  for (const char* request : {"put", "get", "head", "delete", "list"}) {
    registry_.counter("narad_tiering_request_errors_total", {request}).add(0);
  }
}

template <class T>
Result<T> ClusterStore::counted(const char* request, Result<T> result) {
  registry_.counter("narad_tiering_requests_total", {request}).add();
  if (result) return result;
  if (result.error().code() == Errc::not_found)
    return store_error(Errc::not_found, result.error().text());
  registry_.counter("narad_tiering_request_errors_total", {request}).add();
  return store_failure(result.error().text());
}

Task<Result<void>> ClusterStore::prepare() {
  if (!store_) {
    co_return Error(
        Errc::invalid_argument,
        "a topic with local_retention_ms needs an object store. Set tiering.store on every node");
  }
  // Below that level, the metastore refuses the topic and says why.
  if (metastore_.view()->store_id != 0 || metastore_.view()->feature_level < kTieringFeatureLevel)
    co_return ok();
  const std::uint64_t id = std::max<std::uint64_t>(env_.random.next(), 1);
  auto text = std::make_shared<const std::string>(
      "A Narad cluster keeps its data beside this object. Do not remove it.\n");
  objstore::Content content{text, objstore::sha256(as_bytes(*text))};
  NARAD_CO_TRY(co_await put(marker_key(id), std::move(content)));
  metastore::Command command = metastore::SetStoreId{id};
  NARAD_CO_TRY(metastore::require_done(co_await metastore_.propose(std::move(command))));
  // Proof: the store id never changes, so nothing refers to the marker of another id.
  if (metastore_.view()->store_id != id) (void)co_await remove(marker_key(id));
  co_return ok();
}

Task<Result<void>> ClusterStore::check() {
  const Nanos now = env_.clock.mono();
  if (checked_at_ && now - *checked_at_ < kMarkerValid) co_return ok();
  const std::string key = marker_key(metastore_.view()->store_id);
  const auto marker = co_await size_of(key);
  if (marker) {
    checked_at_ = now;
    co_return ok();
  }
  if (marker.error().code() != Errc::not_found) co_return marker.error();
  co_return store_failure(
      cat(store_->name(), " is not this cluster's store, because it lacks ", key,
          ". Give every node the same tiering.store; a directory must be shared and mounted"));
}

Task<Result<void>> ClusterStore::check_now() {
  checked_at_.reset();
  return check();
}

Task<Result<void>> ClusterStore::put(std::string key, objstore::Content content) {
  if (!store_) co_return not_configured();
  co_return counted("put", co_await store_->put(std::move(key), std::move(content)));
}

Task<Result<std::string>> ClusterStore::get(std::string key, objstore::ByteRange range) {
  if (!store_) co_return not_configured();
  if (range.bytes == 0) co_return std::string();
  co_return counted("get", co_await store_->get(std::move(key), range));
}

Task<Result<std::uint64_t>> ClusterStore::size_of(std::string key) {
  if (!store_) co_return not_configured();
  co_return counted("head", co_await store_->size_of(std::move(key)));
}

Task<Result<void>> ClusterStore::remove(std::string key) {
  if (!store_) co_return not_configured();
  co_return counted("delete", co_await store_->remove(std::move(key)));
}

Task<Result<objstore::Page>> ClusterStore::list(std::string prefix, std::string after) {
  if (!store_) co_return not_configured();
  co_return counted("list", co_await store_->list(std::move(prefix), std::move(after)));
}

Task<Result<std::vector<RemoteSegment>>> ClusterStore::list_segments(std::string prefix,
                                                                     Offset from) {
  NARAD_CO_TRY(co_await check());
  std::vector<RemoteSegment> segments;
  for (std::string after = prefix + name_before(from);;) {
    NARAD_CO_TRY(const objstore::Page page, co_await list(prefix, after));
    for (const objstore::Object& object : page.objects) {
      if (auto segment = parse_name(std::string_view(object.key).substr(prefix.size())))
        segments.push_back(*segment);
    }
    if (!page.more) co_return segments;
    after = page.objects.back().key;
  }
}

Task<Result<ObjectIndex>> ClusterStore::get_index(std::string prefix, RemoteSegment segment) {
  const std::string key = prefix + name_of(segment);
  const auto bytes = co_await get(key, {segment.segment_bytes, segment.index_bytes});
  if (bytes) {
    auto index = decode_index_of(segment, as_bytes(bytes.value()));
    if (index) co_return index;
    co_return store_error(index.error().code(), cat(key, ": ", index.error().text()));
  }
  if (bytes.error().code() == Errc::not_found) co_return bytes.error();
  // A store refuses a range beyond the end of an object as it refuses many other requests.
  const auto size = co_await size_of(key);
  if (!size || size.value() == segment.object_bytes()) co_return bytes.error();
  co_return store_error(Errc::data_loss, cat(key, " has ", size.value(), " bytes instead of ",
                                             segment.object_bytes()));
}

Task<Result<std::string>> ClusterStore::get_chunk(std::string prefix, RemoteSegment segment,
                                                  Chunk chunk) {
  const std::string key = prefix + name_of(segment);
  NARAD_CO_TRY(std::string bytes, co_await get(key, {chunk.at, chunk.bytes}));
  registry_.counter("narad_tiering_fetched_bytes_total").add(static_cast<double>(bytes.size()));
  if (verifies(segment.log, chunk, as_bytes(bytes))) co_return bytes;
  co_return store_error(Errc::data_loss, cat(key, " is damaged: the checksum of the chunk at byte ",
                                             chunk.at, " is wrong"));
}

Task<Result<void>> ClusterStore::given_up(std::string prefix, OffsetSpan offsets, std::string why) {
  NARAD_CO_TRY(co_await check_now());
  const auto statement = co_await size_of(prefix + name_of({offsets.from, offsets.to}));
  if (statement) co_return ok();
  if (statement.error().code() != Errc::not_found) co_return statement.error();
  co_return loss_error(prefix, offsets, why);
}

Error ClusterStore::loss_error(const std::string& prefix, OffsetSpan offsets,
                               std::string_view why) const {
  registry_.counter("narad_tiering_request_errors_total", {"get"}).add();
  if (why.starts_with(kStoreErrorMark)) why.remove_prefix(kStoreErrorMark.size());
  return store_failure(cat(why, ". Restore the object, or give up offsets ", offsets.from, " to ",
                           offsets.to.value() - 1, " by creating an empty object ", prefix,
                           name_of({offsets.from, offsets.to}), " in ", store_->name()));
}

}  // namespace narad::tiering
