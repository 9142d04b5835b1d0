#include "internal/storage/tiering/cluster_store.h"

#include <algorithm>

#include "internal/core/model/disks/store_errors.h"
#include "pkg/base/text.h"
#include "pkg/metrics/registry.h"

namespace narad::tiering {
namespace {

constexpr Nanos kMarkerValid = std::chrono::seconds(10);
constexpr Nanos kRulesValid = std::chrono::minutes(5);
constexpr int kRuleFailuresMax = 3;
// The text of such an error is "ACTION AND ADDRESS: CAUSE (DETAILS); ADVICE".
constexpr ErrorReason kNamesStore{"names_store"};

Error not_configured() {
  return store_failure("tiering.store is not set on this node. Give every node the same store");
}

}  // namespace

ClusterStore::ClusterStore(Env& env, std::unique_ptr<objstore::Store> store,
                           metastore::Proposer& metastore, metrics::Registry& registry,
                           const Options& options)
    : env_(env),
      store_(std::move(store)),
      metastore_(metastore),
      registry_(registry),
      read_only_(options.read_only),
      lifecycle_{.ignored = options.ignored_rules} {
  if (!store_) return;
  // The series exist from the start, so that their first increase shows in a rate.
  for (const char* request : {"put", "get", "head", "delete", "list"}) {
    registry_.counter("narad_tiering_request_errors_total", {request}).add(0);
  }
}

template <class T>
Result<T> ClusterStore::counted(const char* request, std::string_view key, Result<T> result) {
  registry_.counter("narad_tiering_requests_total", {request}).add();
  if (result) return result;
  if (result.error().code() == Errc::not_found)
    return store_error(Errc::not_found, cat("the object ", key, " does not exist"));
  registry_.counter("narad_tiering_request_errors_total", {request}).add();
  return store_failure(result.error().text()).with_reason(kNamesStore);
}

Error for_clients(const Error& error) {
  if (!error.has(kNamesStore)) return error;
  const std::string text = error.text();
  std::string_view cause =
      std::string_view(text).substr(text.find(kStoreErrorMark) + kStoreErrorMark.size());
  cause.remove_prefix(std::min(cause.find(": "), cause.size() - 2) + 2);
  const std::size_t status = cause.find(" (HTTP ");
  const std::string http = status == cause.npos ? "" : cat(cause.substr(status, 10), ')');
  cause = cause.substr(0, std::min(cause.find(" ("), cause.find("; ")));
  // The cause of a directory's error begins with a path.
  if (cause.find('/') != cause.npos)
    cause.remove_prefix(std::min(cause.rfind(": "), cause.size() - 2) + 2);
  const bool is_clean = !cause.empty() && cause.find('/') == cause.npos;
  return store_failure(
      cat(is_clean ? cause : "a request failed", http, "; the node's log has the details"));
}

Result<void> ClusterStore::check_writable() const {
  if (!store_) return not_configured();
  if (read_only_) return store_failure("tiering.read_only is set on this node");
  return ok();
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
      cat("cannot use ", store_->name(), ": it is not this cluster's store (it lacks ", key,
          "); give every node the same tiering.store, and share and mount a directory"))
      .with_reason(kNamesStore)
      .with_reason(kForeignStore);
}

Task<Result<void>> ClusterStore::check_now() {
  checked_at_.reset();
  return check();
}

Task<Result<void>> ClusterStore::put(std::string key, objstore::Content content) {
  NARAD_CO_TRY(check_writable());
  const Result<void> written = counted("put", key, co_await store_->put(key, std::move(content)));
  last_put_failed_ = !written;
  co_return written;
}

Task<Result<std::string>> ClusterStore::get(std::string key, objstore::ByteRange range) {
  if (!store_) co_return not_configured();
  if (range.bytes == 0) co_return std::string();
  co_return counted("get", key, co_await store_->get(key, range));
}

Task<Result<objstore::Head>> ClusterStore::head(std::string key) {
  if (!store_) co_return not_configured();
  co_return counted("head", key, co_await store_->head(key));
}

// A store that keeps failing only this request is treated like one that does not show its rules.
Task<Result<void>> ClusterStore::refresh_rules() {
  if (env_.clock.mono() < rules_valid_until_) co_return ok();
  auto rules = co_await store_->lifecycle_rules();
  rule_failures_ = rules ? 0 : rule_failures_ + 1;
  if (!rules && rule_failures_ <= kRuleFailuresMax)
    co_return counted("get", "", std::move(rules)).error();
  if (rules) lifecycle_.rules = std::move(rules).value();
  rules_valid_until_ = env_.clock.mono() + kRulesValid;
  co_return ok();
}

Task<Result<ClusterStore::Examined>> ClusterStore::examine(std::string key, UnixMillis created) {
  NARAD_CO_TRY(const objstore::Head object, co_await head(key));
  NARAD_CO_TRY(co_await refresh_rules());
  const auto expiry = lifecycle_.expiry_of({key, object.bytes}, created, object.announced);
  const auto doubt = lifecycle_.doubt_of({key, object.bytes}, created, object.announced);
  if (expiry && expiring_.text.empty()) {
    // Operator: Remove `rule`: the messages may exist nowhere else.
    // See [bucket rules](operate/tiering.md#bucket-rules).
    NARAD_LOG_WARN(env_.log, "a lifecycle rule of the bucket deletes or archives objects",
                   {"key", key}, {"rule", expiry->text()});
  }
  const auto note = [&](Notice& notice, const std::optional<objstore::Expiry>& found) {
    if (found) notice = {cat("the store says of an object that ", found->text()), key, created};
    if (!found && notice.key == key) notice = {};
  };
  note(expiring_, expiry);
  note(doubted_, doubt);
  const bool doubt_counts = doubt && (!expiry || doubt->at < expiry->at);
  co_return Examined{object.bytes, doubt_counts ? doubt : expiry, object.may_be_archived()};
}

Task<void> ClusterStore::recheck_expiry_rule() {
  const bool are_rules_due = env_.clock.mono() >= rules_valid_until_;
  if (are_rules_due && expiring_.text.empty())
    (void)co_await examine(marker_key(metastore_.view()->store_id), env_.clock.wall_millis());
  for (Notice* notice : {&expiring_, &doubted_}) {
    // A doubt may last for ever, so it costs no more requests than the rules do.
    if (notice->text.empty() || (notice == &doubted_ && !are_rules_due)) continue;
    const std::string key = notice->key;
    const auto found = co_await examine(key, notice->created);
    if (!found && found.error().code() == Errc::not_found && key == notice->key) *notice = {};
  }
}

Task<Result<std::uint64_t>> ClusterStore::size_of(std::string key) {
  NARAD_CO_TRY(const objstore::Head found, co_await head(std::move(key)));
  co_return found.bytes;
}

Task<Result<void>> ClusterStore::remove(std::string key) {
  NARAD_CO_TRY(check_writable());
  co_return counted("delete", key, co_await store_->remove(key));
}

Task<Result<objstore::Page>> ClusterStore::list(std::string prefix, std::string after,
                                                std::size_t count) {
  if (!store_) co_return not_configured();
  co_return counted("list", prefix, co_await store_->list_first(prefix, std::move(after), count));
}

Task<Result<std::vector<RemoteSegment>>> ClusterStore::list_segments(std::string prefix,
                                                                     Offset from) {
  NARAD_CO_TRY(Listed listed, co_await list_partition(std::move(prefix), from));
  co_return std::move(listed.segments);
}

Task<Result<ClusterStore::Listed>> ClusterStore::list_partition(std::string prefix, Offset from) {
  NARAD_CO_TRY(co_await check());
  Listed listed;
  for (std::string after = prefix + name_before(from);;) {
    NARAD_CO_TRY(const objstore::Page page, co_await list(prefix, after));
    for (const objstore::Object& object : page.objects) {
      const std::string_view name = std::string_view(object.key).substr(prefix.size());
      if (const auto segment = parse_name(name)) listed.segments.push_back(*segment);
      if (const auto proof = parse_settled_name(name)) listed.proofs.push_back(*proof);
    }
    if (!page.more) co_return listed;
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
  const auto found = co_await head(key);
  if (!found || found.value().bytes == segment.object_bytes() || found.value().may_be_archived())
    co_return bytes.error();
  co_return store_error(Errc::data_loss, cat(key, " has ", found.value().bytes,
                                             " bytes instead of ", segment.object_bytes()));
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

Offset ClusterStore::end_of_log_at(const std::string& prefix) const {
  const metastore::ViewPtr view = metastore_.view();
  Offset found{0};
  view->topics.for_each([&](const metastore::TopicRowPtr& row) {
    if (!prefix.starts_with(topic_prefix(view->store_id, row->topic.incarnation))) return;
    for (std::uint32_t p = 0; p < row->assignments.size(); ++p) {
      const RemoteLog& remote = row->assignments[p].remote;
      if (partition_prefix(view->store_id, row->topic.incarnation, PartitionId(p), remote) ==
          prefix)
        found = remote.end;
    }
  });
  return found;
}

Task<Result<void>> ClusterStore::given_up(std::string prefix, OffsetSpan offsets, std::string why) {
  NARAD_CO_TRY(co_await check_now());
  NARAD_CO_TRY(const auto listed, co_await list_segments(prefix, Offset(0)));
  if (is_given_up(offsets, listed)) co_return ok();
  co_return loss_error(prefix, with_missing_after(offsets, end_of_log_at(prefix), listed), why);
}

Error ClusterStore::loss_error(const std::string& prefix, OffsetSpan offsets,
                               std::string_view why) const {
  registry_.counter("narad_tiering_request_errors_total", {"get"}).add();
  if (why.starts_with(kStoreErrorMark)) why.remove_prefix(kStoreErrorMark.size());
  return store_failure(cat(why, ". Restore it, or give up offsets ", offsets.from, " to ",
                           offsets.to.value() - 1,
                           " with narad cluster store give-up, or by creating an empty object ",
                           prefix, name_of({offsets.from, offsets.to}), " in the store"))
      .with_reason(kObjectLost);
}

}  // namespace narad::tiering
