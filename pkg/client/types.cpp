#include "pkg/client/types.h"

#include "pkg/base/text.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::client {
namespace {

constexpr std::size_t kAnswerDepthMax = 1'100;  // a payload may nest 1,000 deep

Error malformed(std::string_view what) {
  return {Errc::data_loss, cat("the server's response is malformed: ", std::string(what))};
}

Result<json::Document> parse(std::string text) {
  auto document = json::Document::parse(std::move(text), kAnswerDepthMax);
  if (!document) return malformed(document.error().text());
  return std::move(document).value();
}

// Reads members of one object; a member of the wrong type counts as malformed.
class Reader {
 public:
  explicit Reader(json::Value object) : object_(object) {
    if (!object.is(json::Kind::object)) fail("expected an object");
  }
  Reader& text(std::string_view name, std::string& out) {
    if (auto v = member(name, json::Kind::string)) out = v->as_string();
    return *this;
  }
  template <class T>
  Reader& number(std::string_view name, T& out) {
    auto v = member(name, json::Kind::number);
    if (!v) return *this;
    auto n = v->as_int64();
    if (!n) {
      fail(cat(std::string(name), " is no integer"));
    } else {
      out = T(static_cast<decltype(plain(out))>(*n));
    }
    return *this;
  }
  Reader& flag(std::string_view name, bool& out) {
    if (auto v = member(name, json::Kind::boolean)) out = v->as_bool();
    return *this;
  }
  // Reads a member of any type as its JSON text.
  Reader& json_text(std::string_view name, std::string& out) {
    if (error_) return *this;
    if (auto v = object_.find(name); v && !v->is(json::Kind::null)) out = v->raw();
    return *this;
  }
  std::optional<json::Value> member(std::string_view name, json::Kind kind) {
    if (error_) return std::nullopt;
    auto v = object_.find(name);
    if (!v || v->is(json::Kind::null)) return std::nullopt;
    if (!v->is(kind)) {
      fail(cat(std::string(name), " is ", std::string(json::describe(v->kind()))));
      return std::nullopt;
    }
    return v;
  }
  void fail(std::string_view what) {
    if (!error_) error_ = malformed(what);
  }
  Result<void> finish() {
    if (error_) return *error_;
    return ok();
  }

 private:
  template <class T>
  static auto plain(const T& v) {
    if constexpr (requires { v.value(); }) {
      return v.value();
    } else {
      return v;
    }
  }
  json::Value object_;
  std::optional<Error> error_;
};

Result<PartitionCopy> read_copy(json::Value value) {
  PartitionCopy copy;
  Reader r(value);
  r.text("topic", copy.topic).text("role", copy.role).text("owner_node", copy.owner_node);
  if (r.member("lag_messages", json::Kind::number)) {
    r.number("lag_messages", copy.lag_messages.emplace());
  }
  NARAD_TRY(r.finish());
  return copy;
}

Result<PartitionStats> read_stats(json::Value value) {
  PartitionStats s;
  Reader r(value);
  r.number("index", s.index).number("segments", s.segments);
  r.number("oldest_offset", s.oldest_offset).number("next_offset", s.next_offset);
  r.number("high_watermark", s.high_watermark).number("size_bytes", s.size_bytes);
  r.number("oldest_segment_at", s.oldest_segment_at_s).text("owner_node", s.owner_node);
  std::string status = "ok";
  r.text("status", status).text("owner_liveness", s.owner_liveness);
  if (status != "ok" && s.owner_liveness.empty()) s.owner_liveness = "unknown";
  if (r.member("committed_offset", json::Kind::number)) {
    r.number("committed_offset", s.committed_offset.emplace(0));
  }
  auto copies = r.member("copies", json::Kind::array);
  NARAD_TRY(r.finish());
  for (std::size_t i = 0; copies && i < copies->size(); ++i) {
    NARAD_TRY(auto copy, read_copy(copies->element(i)));
    s.copies.push_back(std::move(copy));
  }
  return s;
}

Result<TopicInfo> read_topic(json::Value value) {
  TopicInfo t;
  Reader r(value);
  r.text("name", t.name).number("partitions", t.partitions);
  r.number("retention_ms", t.retention_ms);
  r.number("visibility_timeout_ms", t.visibility_timeout_ms);
  r.number("max_in_flight_per_partition", t.max_in_flight_per_partition);
  r.number("max_acked_ahead_per_partition", t.max_acked_ahead_per_partition);
  r.number("created_at", t.created_at_s).text("owner", t.owner).text("role", t.role);
  r.text("parent", t.parent)
      .number("fanout_delay_ms", t.fanout_delay_ms)
      .flag("replica", t.replica);
  r.text("id", t.id).number("schema_version", t.schema_version).json_text("schema", t.schema);
  r.flag("partial", t.partial).number("redelivery_backoff_ms", t.redelivery_backoff_ms);
  r.number("max_deliveries", t.max_deliveries).text("dead_letter_topic", t.dead_letter_topic);
  r.flag("dead_letter_topic_deleted", t.dead_letter_topic_deleted);
  auto children = r.member("children", json::Kind::array);
  for (std::size_t i = 0; children && i < children->size(); ++i) {
    json::Value child = children->element(i);
    if (child.is(json::Kind::string)) t.children.emplace_back(child.as_string());
  }
  auto stats = r.member("partition_stats", json::Kind::array);
  NARAD_TRY(r.finish());
  for (std::size_t i = 0; stats && i < stats->size(); ++i) {
    NARAD_TRY(auto s, read_stats(stats->element(i)));
    t.stats.push_back(std::move(s));
  }
  return t;
}

// Returns the bytes that were produced. With encoding=base64 the payload is always a base64 string.
// A server that does not know that parameter sends JSON, a string or base64. A JSON payload then
// cannot be distinguished from a string, so the JSON text is used unchanged.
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

Result<Received> read_received(json::Value value) {
  Received m;
  std::string encoding, key_encoding;
  Reader r(value);
  r.text("topic", m.topic).number("partition", m.partition).number("offset", m.offset);
  r.text("key", m.key).text("payload_encoding", encoding).number("timestamp", m.timestamp_s);
  r.text("receipt_handle", m.receipt_handle).number("delivery_count", m.delivery_count);
  r.text("key_encoding", key_encoding);
  NARAD_TRY(r.finish());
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

void put_u32(std::string& out, std::size_t n) {
  std::byte bytes[4];
  store_le(bytes, static_cast<std::uint32_t>(n));
  out += as_chars(bytes);
}

}  // namespace

std::string_view to_string(AckMode mode) {
  switch (mode) {
    case AckMode::ack:
      return "ack";
    case AckMode::extend:
      return "extend";
    case AckMode::nack:
      return "nack";
  }
  return "ack";
}

std::string encode_batch(const std::vector<BatchRecord>& records) {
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

std::string encode_exact_batch(const std::vector<BatchRecord>& records) {
  std::string out;
  for (const BatchRecord& r : records) {
    out += cat(R"({"key_base64":")", to_base64(as_bytes(r.key)), R"(","value_base64":")",
               to_base64(as_bytes(r.value)), "\"}\n");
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
  w.end_object();
  return w.take();
}

Result<TopicInfo> decode_topic(std::string text) {
  NARAD_TRY(auto document, parse(std::move(text)));
  return read_topic(document.root());
}

Result<TopicPage> decode_topic_page(std::string text) {
  NARAD_TRY(auto document, parse(std::move(text)));
  TopicPage page;
  Reader r(document.root());
  r.text("next_page_token", page.next_page_token);
  auto topics = r.member("topics", json::Kind::array);
  NARAD_TRY(r.finish());
  for (std::size_t i = 0; topics && i < topics->size(); ++i) {
    NARAD_TRY(auto topic, read_topic(topics->element(i)));
    page.topics.push_back(std::move(topic));
  }
  return page;
}

Result<std::vector<SchemaVersion>> decode_schema_history(std::string text) {
  NARAD_TRY(auto document, parse(std::move(text)));
  Reader r(document.root());
  auto list = r.member("versions", json::Kind::array);
  NARAD_TRY(r.finish());
  if (!list) return malformed("expected a list of schema versions");
  std::vector<SchemaVersion> versions;
  for (std::size_t i = 0; i < list->size(); ++i) {
    SchemaVersion version;
    Reader item(list->element(i));
    item.number("version", version.version)
        .json_text("schema", version.schema)
        .flag("strict", version.strict);
    NARAD_TRY(item.finish());
    versions.push_back(std::move(version));
  }
  return versions;
}

Result<Received> decode_received(std::string text) {
  NARAD_TRY(auto document, parse(std::move(text)));
  return read_received(document.root());
}

Result<std::vector<Received>> decode_received_list(std::string text) {
  NARAD_TRY(auto document, parse(std::move(text)));
  const json::Value root = document.root();
  const std::optional<json::Value> list =
      root.is(json::Kind::object) ? root.find("messages") : root;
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
  NARAD_TRY(auto document, parse(std::move(text)));
  Reader r(document.root());
  auto list = r.member("results", json::Kind::array);
  NARAD_TRY(r.finish());
  std::vector<AckResult> results;
  for (std::size_t i = 0; list && i < list->size(); ++i) {
    AckResult result;
    Reader item(list->element(i));
    item.text("handle", result.handle).number("status", result.status).text("code", result.code);
    NARAD_TRY(item.finish());
    results.push_back(std::move(result));
  }
  return results;
}

Result<std::vector<ChildInfo>> decode_children(std::string text) {
  NARAD_TRY(auto document, parse(std::move(text)));
  Reader r(document.root());
  auto list = r.member("children", json::Kind::array);
  NARAD_TRY(r.finish());
  std::vector<ChildInfo> children;
  for (std::size_t i = 0; list && i < list->size(); ++i) {
    ChildInfo child;
    Reader item(list->element(i));
    item.text("name", child.name).number("delay_ms", child.delay_ms).flag("replica", child.replica);
    item.number("lag_messages", child.lag_messages).flag("lag_complete", child.lag_complete);
    NARAD_TRY(item.finish());
    children.push_back(std::move(child));
  }
  return children;
}

Result<std::vector<MemberInfo>> decode_members(std::string text) {
  NARAD_TRY(auto document, parse(std::move(text)));
  Reader r(document.root());
  auto list = r.member("members", json::Kind::array);
  NARAD_TRY(r.finish());
  std::vector<MemberInfo> members;
  for (std::size_t i = 0; list && i < list->size(); ++i) {
    MemberInfo m;
    Reader item(list->element(i));
    item.text("id", m.id).text("addr", m.addr).text("status", m.status);
    item.flag("draining", m.draining).number("owned_partitions", m.owned_partitions);
    item.number("outbound_moves", m.outbound_moves);
    NARAD_TRY(item.finish());
    members.push_back(std::move(m));
  }
  return members;
}

std::string error_text(std::string_view body) {
  constexpr std::string_view kSpace = " \t\r\n";
  std::size_t first = body.find_first_not_of(kSpace);
  if (first == std::string_view::npos) return "<empty body>";
  body = body.substr(first, body.find_last_not_of(kSpace) - first + 1);
  auto document = json::Document::parse(std::string(body), kAnswerDepthMax);
  if (document && document.value().root().is(json::Kind::object)) {
    auto error = document.value().root().find("error");
    if (error && error->is(json::Kind::string) && !error->as_string().empty()) {
      std::string text(error->as_string()), hint, code;
      Reader(document.value().root()).text("hint", hint).text("code", code);
      if (!hint.empty()) text += cat(": ", hint);
      // gone_code() reads these two. Other codes would only repeat the message.
      return code == kAlreadyAcked || code == kLeaseLost ? cat(text, " (", code, ')') : text;
    }
  }
  return std::string(body);
}

std::string_view gone_code(const Error& error) {
  if (error.code() != Errc::gone) return {};
  for (const std::string_view code : {kAlreadyAcked, kLeaseLost}) {
    if (error.text().ends_with(cat(" (", code, ')'))) return code;
  }
  return {};
}

std::optional<std::size_t> refused_record(const Error& error) {
  constexpr std::string_view kStatus = "http 400: ", kRecord = "record ";
  std::string_view text = error.text();
  if (!text.starts_with("http 4") || text.size() < kStatus.size()) return std::nullopt;
  text.remove_prefix(kStatus.size());
  if (!text.starts_with(kRecord)) return std::nullopt;
  text.remove_prefix(kRecord.size());
  const auto number = parse_number<std::size_t>(text.substr(0, text.find(':')));
  return number == 0U ? std::nullopt : number;
}

}  // namespace narad::client
