#include "pkg/client/types.h"

#include <algorithm>
#include "pkg/base/text.h"
#include "pkg/client/response_json.h"
#include "pkg/json/fields.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::client {
namespace {

Result<PartitionCopy> read_copy(json::Value value) {
  PartitionCopy copy;
  json::Fields r(value, kResponse);
  r.field("topic", copy.topic).field("role", copy.role).field("owner_node", copy.owner_node);
  r.field("lag_messages", copy.lag_messages);
  NARAD_TRY(r.finish());
  return copy;
}

Result<PartitionStats> read_stats(json::Value value) {
  PartitionStats s;
  json::Fields r(value, kResponse);
  r.field("index", s.index).field("segments", s.segments);
  r.field("oldest_offset", s.oldest_offset).field("next_offset", s.next_offset);
  r.field("high_watermark", s.high_watermark).field("size_bytes", s.size_bytes);
  r.field("oldest_segment_at", s.oldest_segment_at_s).field("owner_node", s.owner_node);
  std::string status = "ok";
  r.field("status", status).field("owner_liveness", s.owner_liveness);
  if (status != "ok" && s.owner_liveness.empty()) s.owner_liveness = "unknown";
  r.field("committed_offset", s.committed_offset).field("owner_epoch", s.owner_epoch);
  r.field("commits_wait", s.commits_wait);
  r.field("backlog", s.backlog).field("in_flight", s.in_flight);
  r.field("delayed", s.delayed).field("exhausted", s.exhausted).field("complete", s.complete);
  r.field("remote_bytes", s.remote_bytes).field("remote_segments", s.remote_segments);
  r.field("upload_lag_bytes", s.upload_lag_bytes).field("upload_lag_ms", s.upload_lag_ms);
  read_names(r, "replica_nodes", s.replica_nodes);
  read_names(r, "in_sync_nodes", s.in_sync_nodes);
  read_names(r, "adding_nodes", s.adding_nodes);
  read_names(r, "removing_nodes", s.removing_nodes);
  NARAD_TRY(s.copies, read_list(r, "copies", read_copy));
  return s;
}

KeepAcked read_keep_acked(json::Fields& r) {
  std::optional<std::int64_t> ms;
  bool follows = false;
  r.field("keep_acked_ms", ms).field("keep_acked_follows_retention", follows);
  if (!ms) return {};
  if (*ms < 0) return {KeepAcked::Mode::forever};
  return {follows ? KeepAcked::Mode::retention : KeepAcked::Mode::time, *ms};
}

void write_keep_acked(json::Writer& w, const std::optional<KeepAcked>& keep) {
  if (!keep) return;
  if (keep->mode == KeepAcked::Mode::off) {
    w.key("keep_acked_ms").raw("null");
  } else if (keep->mode == KeepAcked::Mode::retention) {
    w.member("keep_acked_ms", "retention");
  } else {
    w.member("keep_acked_ms", keep->mode == KeepAcked::Mode::time ? keep->ms : std::int64_t{-1});
  }
}

Result<TopicInfo> read_topic(json::Value value) {
  TopicInfo t;
  json::Fields r(value, kResponse);
  r.field("name", t.name).field("partitions", t.partitions);
  r.field("retention_ms", t.retention_ms).field("local_retention_ms", t.local_retention_ms);
  r.field("visibility_timeout_ms", t.visibility_timeout_ms);
  r.field("max_in_flight_per_partition", t.max_in_flight_per_partition);
  r.field("max_acked_ahead_per_partition", t.max_acked_ahead_per_partition);
  r.field("created_at", t.created_at_s).field("owner", t.owner).field("role", t.role);
  r.field("parent", t.parent)
      .field("fanout_delay_ms", t.fanout_delay_ms)
      .field("replica", t.replica);
  r.field("id", t.id).field("schema_version", t.schema_version);
  if (const auto schema = r.present("schema")) t.schema = schema->raw();
  r.field("partial", t.partial).field("redelivery_backoff_ms", t.redelivery_backoff_ms);
  r.field("max_deliveries", t.max_deliveries).field("dead_letter_topic", t.dead_letter_topic);
  r.field("dead_letter_topic_deleted", t.dead_letter_topic_deleted);
  r.field("replication_factor", t.replication_factor).field("min_in_sync", t.min_in_sync);
  r.field("pending_min_in_sync", t.pending_min_in_sync);
  read_names(r, "children", t.children);
  read_names(r, "warnings", t.warnings);
  if (const auto multiplier = r.find("redelivery_backoff_multiplier", json::Kind::number)) {
    t.redelivery_backoff_multiplier = multiplier->as_double().value_or(1);
  }
  r.field("redelivery_backoff_max_ms", t.redelivery_backoff_max_ms).field("paused", t.paused);
  r.field("deduplication_window_ms", t.deduplication_window_ms).field("ordered", t.ordered);
  r.field("deduplication_scope", t.deduplication_scope).field("fanout_only", t.fanout_only);
  r.field("protected", t.is_protected);
  r.field("fair", t.fair).field("max_in_flight_per_key", t.max_in_flight_per_key);
  if (const auto rate = r.find("max_rate_per_key", json::Kind::number))
    t.max_rate_per_key = rate->as_double().value_or(0);
  t.keep_acked = read_keep_acked(r);
  r.field("max_backlog_messages", t.max_backlog_messages).field("max_size_bytes", t.max_size_bytes);
  if (const auto expiring = r.object("expiring")) {
    Expiring& out = t.expiring.emplace();
    json::Fields count(expiring, kResponse);
    NARAD_TRY(count.field("messages", out.messages).field("complete", out.complete).finish());
  }
  NARAD_TRY(t.stats, read_list(r, "partition_stats", read_stats));
  return t;
}

// Returns the bytes that were produced. With encoding=base64 the payload is always a base64 string.
// Without that parameter, the server sends JSON, a string or base64. A JSON payload then cannot be
// distinguished from a string, so the JSON text is used unchanged.
Result<std::string> read_payload(json::Value payload, std::string_view encoding) {
  if (encoding == "base64") {
    if (!payload.is(json::Kind::string)) return malformed("payload is not a base64 string");
    auto bytes = parse_base64(payload.as_string());
    if (!bytes) return malformed("payload is not valid base64");
    return to_text(*bytes);
  }
  if (payload.is(json::Kind::string)) return std::string(payload.as_string());
  return std::string(payload.raw());
}

void put_u32(std::string& out, std::size_t n) {
  std::byte bytes[4];
  store_le(bytes, static_cast<std::uint32_t>(n));
  out += as_chars(bytes);
}

// Rounds up, so that no message is delivered early.
std::int64_t delay_ms_of(const BatchRecord& record) {
  return std::chrono::ceil<std::chrono::milliseconds>(record.delay).count();
}

std::string encode_batch_with_attributes(const std::vector<BatchRecord>& records) {
  std::string out = "NRB2";
  put_u32(out, records.size());
  for (const BatchRecord& r : records) {
    const std::string headers = encode_headers(r.headers);
    const std::string_view id(r.id.bytes.data(), r.id.empty() ? 0 : r.id.bytes.size());
    for (const std::size_t size : {r.key.size(), r.value.size(), headers.size(), id.size()}) {
      put_u32(out, size);
    }
    put_u32(out, static_cast<std::size_t>(delay_ms_of(r)));
    out.append(r.key).append(r.value).append(headers).append(id);
  }
  return out;
}

}  // namespace

Result<Received> read_received(json::Value value) {
  Received m;
  std::string encoding, key_encoding;
  json::Fields r(value, kResponse);
  r.field("topic", m.topic).field("partition", m.partition).field("offset", m.offset);
  r.field("key", m.key).field("payload_encoding", encoding).field("timestamp", m.timestamp_s);
  r.field("receipt_handle", m.receipt_handle).field("delivery_count", m.delivery_count);
  r.field("key_encoding", key_encoding).field("lease_expires_at_ms", m.lease_expires_at_ms);
  r.field("deduplication_id", m.deduplication_id);
  const auto id = r.find("id", json::Kind::string);
  NARAD_TRY(r.finish());
  if (id) {
    const auto parsed = MessageId::parse(id->as_string());
    if (!parsed) return malformed("id is not a UUID");
    m.id = *parsed;
  }
  if (const auto headers = r.present("headers")) {
    NARAD_TRY(m.headers, read_headers(*headers));
  }
  if (const auto origin = r.present("dead_letter")) {
    NARAD_TRY(m.dead_letter, read_dead_letter(*origin));
  }
  if (key_encoding == "base64") {
    auto key = parse_base64(m.key);
    if (!key) return malformed("key is not valid base64");
    m.key = to_text(*key);
  }
  auto payload = value.find("payload");
  if (!payload) return malformed("a message has no payload");
  NARAD_TRY(m.payload, read_payload(*payload, encoding));
  return m;
}

std::string_view to_string(AckMode mode) {
  switch (mode) {
    case AckMode::ack:
      return "ack";
    case AckMode::extend:
      return "extend";
    case AckMode::nack:
      return "nack";
    case AckMode::release:
      return "release";
    case AckMode::reject:
      return "reject";
  }
  return "ack";
}

std::string encode_batch(const std::vector<BatchRecord>& records) {
  if (std::ranges::any_of(records, &BatchRecord::has_attributes)) {
    return encode_batch_with_attributes(records);
  }
  std::size_t size = 8;
  for (const BatchRecord& r : records) size += 8 + r.key.size() + r.value.size();
  std::string out;
  out.reserve(size);
  out += "NRB1";
  put_u32(out, records.size());
  for (const BatchRecord& r : records) {
    put_u32(out, r.key.size());
    put_u32(out, r.value.size());
    out += r.key;
    out += r.value;
  }
  return out;
}

bool fits_binary_batch(const BatchRecord& record) {
  return record.dead_letters.empty() && !record.deliver_at && record.deduplication_id.empty() &&
         !are_large(record.headers) && record.delay <= std::chrono::milliseconds(UINT32_MAX);
}

std::string encode_text_batch(const std::vector<BatchRecord>& records) {
  std::string out;
  for (const BatchRecord& r : records) {
    out += '{';
    if (!r.key.empty()) out += cat(R"("key_base64":")", to_base64(as_bytes(r.key)), R"(",)");
    out += cat(R"("value_base64":")", to_base64(as_bytes(r.value)), '"');
    if (!r.id.empty()) out += cat(R"(,"id":")", r.id.text(), '"');
    if (r.delay != r.delay.zero()) out += cat(R"(,"delay_ms":)", delay_ms_of(r));
    if (r.deliver_at) out += cat(R"(,"deliver_at":")", format_rfc3339(*r.deliver_at), '"');
    if (!r.deduplication_id.empty())
      append_json_string(out += R"(,"deduplication_id":)", r.deduplication_id);
    if (!r.headers.empty()) {
      json::Writer headers;
      write_headers(headers, r.headers);
      out += cat(R"(,"headers":)", headers.take());
    }
    if (!r.dead_letters.empty()) {
      json::Writer origins;
      origins.begin_array();
      for (const DeadLetter& origin : r.dead_letters) write_dead_letter(origins, origin);
      out += cat(R"(,"dead_letter":)", origins.end_array().take());
    }
    out += "}\n";
  }
  return out;
}

std::string encode_new_topic(const NewTopic& topic) {
  json::Writer w;
  w.begin_object().member("name", topic.name);
  if (topic.partitions != 0) w.member("partitions", topic.partitions);
  if (topic.retention_ms != 0) w.member("retention_ms", topic.retention_ms);
  if (topic.visibility_timeout_ms != 0) {
    w.member("visibility_timeout_ms", topic.visibility_timeout_ms);
  }
  if (topic.max_in_flight_per_partition != 0) {
    w.member("max_in_flight_per_partition", topic.max_in_flight_per_partition);
  }
  if (topic.max_acked_ahead_per_partition != 0) {
    w.member("max_acked_ahead_per_partition", topic.max_acked_ahead_per_partition);
  }
  if (!topic.schema.empty()) w.key("schema").raw(topic.schema);
  if (!topic.parent.empty()) w.member("parent", topic.parent);
  if (topic.fanout_delay_ms != 0) w.member("fanout_delay_ms", topic.fanout_delay_ms);
  if (topic.from_earliest) w.member("from", "earliest");
  if (topic.replica) w.member("replica", true);
  if (topic.redelivery_backoff_ms != 0) {
    w.member("redelivery_backoff_ms", topic.redelivery_backoff_ms);
  }
  if (topic.max_deliveries != 0) w.member("max_deliveries", topic.max_deliveries);
  if (!topic.dead_letter_topic.empty()) w.member("dead_letter_topic", topic.dead_letter_topic);
  if (topic.replication_factor != 0) w.member("replication_factor", topic.replication_factor);
  if (topic.min_in_sync != 0) w.member("min_in_sync", topic.min_in_sync);
  if (topic.local_retention_ms) w.member("local_retention_ms", *topic.local_retention_ms);
  if (topic.redelivery_backoff_multiplier != 0) {
    w.member("redelivery_backoff_multiplier", topic.redelivery_backoff_multiplier);
  }
  if (topic.redelivery_backoff_max_ms != 0) {
    w.member("redelivery_backoff_max_ms", topic.redelivery_backoff_max_ms);
  }
  if (topic.paused) w.member("paused", true);
  if (topic.deduplication_window_ms != 0)
    w.member("deduplication_window_ms", topic.deduplication_window_ms);
  if (!topic.deduplication_scope.empty())
    w.member("deduplication_scope", topic.deduplication_scope);
  if (topic.ordered) w.member("ordered", true);
  write_keep_acked(w, topic.keep_acked);
  if (topic.max_backlog_messages != 0) w.member("max_backlog_messages", topic.max_backlog_messages);
  if (topic.max_size_bytes != 0) w.member("max_size_bytes", topic.max_size_bytes);
  if (topic.fanout_only) w.member("fanout_only", true);
  if (topic.fair) w.member("fair", true);
  if (topic.max_in_flight_per_key != 0)
    w.member("max_in_flight_per_key", topic.max_in_flight_per_key);
  if (topic.max_rate_per_key != 0) w.member("max_rate_per_key", topic.max_rate_per_key);
  if (topic.is_protected) w.member("protected", true);
  w.end_object();
  return w.take();
}

std::string encode_attach(std::string_view child, const AttachOptions& options) {
  json::Writer w;
  w.begin_object().member("child", child);
  if (options.delay_ms != 0) w.member("delay_ms", options.delay_ms);
  if (options.from_earliest) w.member("from", "earliest");
  w.end_object();
  return w.take();
}

std::string encode_topic_change(const TopicChange& change) {
  json::Writer w;
  w.begin_object();
  if (change.partitions != 0) w.member("partitions", change.partitions);
  if (change.retention_ms != 0) w.member("retention_ms", change.retention_ms);
  if (change.visibility_timeout_ms != 0) {
    w.member("visibility_timeout_ms", change.visibility_timeout_ms);
  }
  if (change.max_in_flight_per_partition != 0) {
    w.member("max_in_flight_per_partition", change.max_in_flight_per_partition);
  }
  if (change.max_acked_ahead_per_partition != 0) {
    w.member("max_acked_ahead_per_partition", change.max_acked_ahead_per_partition);
  }
  if (!change.schema.empty()) w.key("schema").raw(change.schema);
  if (change.schema_base_version) w.member("schema_base_version", *change.schema_base_version);
  if (change.redelivery_backoff_ms)
    w.member("redelivery_backoff_ms", *change.redelivery_backoff_ms);
  if (change.max_deliveries) w.member("max_deliveries", *change.max_deliveries);
  if (change.dead_letter_topic) w.member("dead_letter_topic", *change.dead_letter_topic);
  if (change.min_in_sync != 0) w.member("min_in_sync", change.min_in_sync);
  if (change.replication_factor != 0) w.member("replication_factor", change.replication_factor);
  if (change.local_retention_ms) w.member("local_retention_ms", *change.local_retention_ms);
  if (change.redelivery_backoff_multiplier) {
    w.member("redelivery_backoff_multiplier", *change.redelivery_backoff_multiplier);
  }
  if (change.redelivery_backoff_max_ms) {
    w.member("redelivery_backoff_max_ms", *change.redelivery_backoff_max_ms);
  }
  if (change.paused) w.member("paused", *change.paused);
  if (change.deduplication_window_ms != 0)
    w.member("deduplication_window_ms", change.deduplication_window_ms);
  if (!change.deduplication_scope.empty())
    w.member("deduplication_scope", change.deduplication_scope);
  write_keep_acked(w, change.keep_acked);
  if (change.max_backlog_messages) w.member("max_backlog_messages", *change.max_backlog_messages);
  if (change.max_size_bytes) w.member("max_size_bytes", *change.max_size_bytes);
  if (change.fanout_only) w.member("fanout_only", *change.fanout_only);
  if (change.fair) w.member("fair", *change.fair);
  if (change.max_in_flight_per_key)
    w.member("max_in_flight_per_key", *change.max_in_flight_per_key);
  if (change.max_rate_per_key) w.member("max_rate_per_key", *change.max_rate_per_key);
  if (change.is_protected) w.member("protected", *change.is_protected);
  w.end_object();
  return w.take();
}

Result<TopicInfo> decode_topic(std::string text) {
  NARAD_TRY(auto document, parse_response(std::move(text)));
  return read_topic(document.root());
}

Result<TopicPage> decode_topic_page(std::string text) {
  NARAD_TRY(auto document, parse_response(std::move(text)));
  TopicPage page;
  json::Fields r(document.root(), kResponse);
  r.field("next_page_token", page.next_page_token);
  NARAD_TRY(page.topics, read_list(r, "topics", read_topic));
  return page;
}

Result<std::vector<SchemaVersion>> decode_schema_history(std::string text) {
  NARAD_TRY(auto document, parse_response(std::move(text)));
  json::Fields r(document.root(), kResponse);
  auto list = r.find("versions", json::Kind::array);
  NARAD_TRY(r.finish());
  if (!list) return malformed("expected a list of schema versions");
  std::vector<SchemaVersion> versions;
  for (std::size_t i = 0; i < list->size(); ++i) {
    SchemaVersion version;
    json::Fields item(list->element(i), kResponse);
    item.field("version", version.version).field("strict", version.strict);
    if (const auto schema = item.present("schema")) version.schema = schema->raw();
    NARAD_TRY(item.finish());
    versions.push_back(std::move(version));
  }
  return versions;
}

Result<std::uint64_t> decode_accepted(std::string text, std::vector<MessageId>* ids,
                                      std::vector<std::size_t>* duplicates) {
  // A node writes the count first, so the long list of ids need not be parsed to find it.
  constexpr std::string_view kStart = R"({"accepted":)";
  if (ids == nullptr && text.starts_with(kStart)) {
    const std::string_view rest = std::string_view(text).substr(kStart.size());
    const std::size_t end = rest.find_first_of(",}");
    const auto count = parse_number<std::uint64_t>(rest.substr(0, end));
    if (count && end != rest.npos) return *count;
  }
  const auto document = parse_response(std::move(text));
  const auto count =
      document ? json::get<std::uint64_t>(document.value().root(), "accepted") : std::nullopt;
  if (!count) {
    return Error(Errc::data_loss,
                 "the server's response to a batch has no count of accepted records");
  }
  if (ids == nullptr) return *count;
  ids->clear();
  json::Fields r(document.value().root(), kResponse);
  r.each("duplicates", [duplicates](json::Value value) -> Result<void> {
    const auto index = json::as<std::uint64_t>(value);
    if (!index) return malformed("a duplicate has no index");
    if (duplicates != nullptr) duplicates->push_back(*index);
    return ok();
  });
  r.each("ids", [ids](json::Value value) -> Result<void> {
    const auto id = MessageId::parse(json::as<std::string_view>(value).value_or(""));
    if (!id) return malformed("an id is not a UUID");
    ids->push_back(*id);
    return ok();
  });
  NARAD_TRY(r.finish());
  return *count;
}

Result<Received> decode_received(std::string text) {
  NARAD_TRY(auto document, parse_response(std::move(text)));
  return read_received(document.root());
}

Result<std::vector<Received>> decode_received_list(std::string text) {
  NARAD_TRY(auto document, parse_response(std::move(text)));
  const json::Value root = document.root();
  const std::optional<json::Value> list =
      root.is(json::Kind::object) ? root.find("messages") : std::nullopt;
  if (!list || !list->is(json::Kind::array)) return malformed("expected an array of messages");
  std::vector<Received> messages;
  messages.reserve(list->size());
  for (std::size_t i = 0; i < list->size(); ++i) {
    NARAD_TRY(auto m, read_received(list->element(i)));
    messages.push_back(std::move(m));
  }
  return messages;
}

Result<std::vector<AckResult>> decode_ack_results(std::string text) {
  NARAD_TRY(auto document, parse_response(std::move(text)));
  json::Fields r(document.root(), kResponse);
  auto list = r.find("results", json::Kind::array);
  NARAD_TRY(r.finish());
  std::vector<AckResult> results;
  for (std::size_t i = 0; list && i < list->size(); ++i) {
    AckResult result;
    json::Fields item(list->element(i), kResponse);
    item.field("handle", result.handle).field("status", result.status).field("code", result.code);
    item.field("error", result.error);
    NARAD_TRY(item.finish());
    results.push_back(std::move(result));
  }
  return results;
}

Result<std::vector<ChildInfo>> decode_children(std::string text) {
  NARAD_TRY(auto document, parse_response(std::move(text)));
  json::Fields r(document.root(), kResponse);
  auto list = r.find("children", json::Kind::array);
  NARAD_TRY(r.finish());
  std::vector<ChildInfo> children;
  for (std::size_t i = 0; list && i < list->size(); ++i) {
    ChildInfo child;
    json::Fields item(list->element(i), kResponse);
    item.field("name", child.name)
        .field("delay_ms", child.delay_ms)
        .field("replica", child.replica);
    item.field("lag_messages", child.lag_messages).field("lag_complete", child.lag_complete);
    NARAD_TRY(item.finish());
    children.push_back(std::move(child));
  }
  return children;
}

Result<std::vector<MemberInfo>> decode_members(std::string text) {
  NARAD_TRY(auto document, parse_response(std::move(text)));
  json::Fields r(document.root(), kResponse);
  auto list = r.find("members", json::Kind::array);
  NARAD_TRY(r.finish());
  std::vector<MemberInfo> members;
  for (std::size_t i = 0; list && i < list->size(); ++i) {
    MemberInfo m;
    json::Fields item(list->element(i), kResponse);
    item.field("id", m.id).field("addr", m.addr).field("status", m.status);
    item.field("draining", m.draining).field("owned_partitions", m.owned_partitions);
    item.field("outbound_moves", m.outbound_moves);
    item.field("followed_partitions", m.followed_partitions);
    item.field("out_of_sync_partitions", m.out_of_sync_partitions).field("zone", m.zone);
    NARAD_TRY(item.finish());
    members.push_back(std::move(m));
  }
  return members;
}

}  // namespace narad::client
