#include "internal/frontend/api/definitions/definitions.h"

#include <algorithm>
#include <functional>
#include <set>

#include "internal/frontend/api/topics/retry_settings.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "internal/frontend/api/users/user_json.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/decode.h"
#include "pkg/json/relaxed.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

constexpr std::uint64_t kDefinitionsVersion = 1;
constexpr std::size_t kDefinitionsDepthMax = json::kBodyDepthMax + 5;  // down to a schema
constexpr std::int64_t kQueueRetentionMillisMin = 60'000;              // as SQS allows
constexpr std::string_view kHashCostMax = "14";  // a login with a dearer hash would stall a node

// The objects that hold a topic's annotations, with the prefix of their names.
constexpr std::pair<std::string_view, std::string_view> kAnnotationGroups[] = {
    {"sqs_attributes", "sqs:"}, {"tags", "tag:"}};

void write_annotations(json::Writer& w, const Annotations& annotations) {
  for (const auto& [group, prefix] : kAnnotationGroups) {
    bool begun = false;
    for (const Annotation& annotation : annotations) {
      if (!annotation.name.starts_with(prefix)) continue;
      if (!std::exchange(begun, true)) w.key(group).begin_object();
      w.member(std::string_view(annotation.name).substr(prefix.size()), annotation.value);
    }
    if (begun) w.end_object();
  }
}

void write_topic_definition(json::Writer& w, const metastore::TopicRow& row) {
  const Topic& t = row.topic;
  w.begin_object()
      .member("name", t.name)
      .member("owner", t.owner)
      .member("partitions", t.partitions);
  w.member("replication_factor", t.replication_factor);
  w.member("min_in_sync", std::max(t.min_in_sync, t.pending_min_in_sync));
  w.member("retention_ms", t.retention_ms).member("local_retention_ms", t.local_retention_ms);
  w.member("visibility_timeout_ms", t.visibility_timeout_ms);
  w.member("max_in_flight_per_partition", t.max_in_flight_per_partition);
  w.member("max_acked_ahead_per_partition", t.max_acked_ahead_per_partition);
  w.member("redelivery_backoff_ms", t.redelivery_backoff_ms);
  w.key("redelivery_backoff_multiplier")
      .raw(format_percent(std::max(t.redelivery_backoff_percent, 100u)));
  w.member("redelivery_backoff_max_ms", t.redelivery_backoff_max_ms);
  if (!t.dead_letter_topic_deleted()) {
    w.member("max_deliveries", t.max_deliveries).member("dead_letter_topic", t.dead_letter_topic);
  }
  if (!t.parent.empty()) {
    w.member("parent", t.parent)
        .member("fanout_delay_ms", t.fanout_delay_ms)
        .member("replica", t.replica);
  } else if (!row.schemas.empty()) {
    w.key("schemas").begin_array();
    for (const auto& version : row.schemas) {
      w.begin_object().member("strict", version->strict);
      w.key("schema").raw(json::compact(version->text).value_or("null")).end_object();
    }
    w.end_array();
  }
  if (t.paused) w.member("paused", true);
  write_ordering_fields(w, t.ordering);
  write_annotations(w, t.annotations);
  w.end_object();
}

void write_user_definition(json::Writer& w, const User& user, bool with_secrets) {
  w.begin_object().member("username", user.username);
  write_grants(w, user.grants);
  if (user.grants.empty() && !user.root) w.key("grants").begin_array().end_array();
  if (with_secrets && !user.root) w.member("password_hash", user.password_hash);
  if (with_secrets && !user.access_keys.empty()) {
    w.key("access_keys").begin_array();
    for (const AccessKey& key : user.access_keys) {
      w.begin_object().member("id", key.id).member("seed", key.seed).member("check", key.check);
      w.member("created_at_ms", key.created_at).end_object();
    }
    w.end_array();
  }
  w.end_object();
}

template <class T>
Result<void> take_number(json::Value value, T& out, std::int64_t min = 0,
                         std::int64_t max = INT64_MAX) {
  const auto number = value.is(json::Kind::number) ? value.as_int64() : std::nullopt;
  if (!number || *number < min || *number > max) {
    return bad_input(max == INT64_MAX ? cat("expected a whole number of at least ", min)
                                      : cat("expected a whole number from ", min, " to ", max));
  }
  if constexpr (std::is_same_v<T, std::optional<std::uint32_t>>) {
    out = static_cast<std::uint32_t>(*number);
  } else {
    out = *number;
  }
  return ok();
}

template <class T>
Result<void> take_text(json::Value value, T& out) {
  if (!value.is(json::Kind::string)) return bad_input("expected a string");
  out = std::string(value.as_string());
  return ok();
}

Result<void> take_name(json::Value value, std::string& out) {
  NARAD_TRY(take_text(value, out));
  return validate_topic_name(out);
}

Result<void> take_retention(json::Value value, std::optional<std::int64_t>& out) {
  NARAD_TRY(take_number(value, out, -1));
  if (out == -1) out = 0;
  if (out == 0 || out >= kQueueRetentionMillisMin) return ok();
  return bad_input(
      cat("expected at least ", kQueueRetentionMillisMin, ", or 0 to keep messages for ever"));
}

Result<void> take_annotations(json::Value value, std::string_view prefix, AnnotationPatch& out) {
  if (!value.is(json::Kind::object)) return bad_input("expected an object");
  for (std::size_t i = 0; i < value.unique_size(); ++i) {
    const json::Member member = value.unique_member(i);
    out.set.push_back({cat(prefix, member.name), {}});
    NARAD_TRY(take_text(member.value, out.set.back().value));
  }
  return ok();
}

template <class T>
Result<void> take_objects(json::Value value, std::vector<T>& out,
                          const std::function<void(json::Decoder&, T&)>& read) {
  if (!value.is(json::Kind::array)) return bad_input("expected an array");
  for (std::size_t i = 0; i < value.size(); ++i) {
    json::Decoder d(value.element(i), cat("entry ", i + 1));
    read(d, out.emplace_back());
    NARAD_TRY(d.finish());
  }
  return ok();
}

Result<void> take_schemas(json::Value value, std::vector<metastore::SchemaVersion>& out) {
  NARAD_TRY(take_objects<metastore::SchemaVersion>(value, out, [](json::Decoder& d, auto& version) {
    std::optional<std::string> text;
    d.field("strict", version.strict).raw("schema", text);
    version.text = json::compact(text.value_or("")).value_or("");
  }));
  if (std::ranges::count(out, "", &metastore::SchemaVersion::text) == 0) return ok();
  return bad_input(R"(each entry needs a "schema")");
}

// Returns nullopt if the member is none of these settings.
std::optional<Result<void>> take_retry_setting(const json::Member& m, RetryFields& retries) {
  if (m.name == "redelivery_backoff_ms") return take_number(m.value, retries.redelivery_backoff_ms);
  if (m.name == "redelivery_backoff_max_ms") return take_number(m.value, retries.backoff_max_ms);
  if (m.name == "max_deliveries") return take_number(m.value, retries.max_deliveries);
  if (m.name == "dead_letter_topic") return take_text(m.value, retries.dead_letter_topic);
  if (m.name != "redelivery_backoff_multiplier") return std::nullopt;
  retries.multiplier = m.value.raw();
  return ok();
}

Result<void> take_topic_member(const json::Member& m, TopicDefinition& t, RetryFields& retries) {
  metastore::TopicPatch& s = t.settings;
  const json::Value v = m.value;
  if (m.name == "name") return take_name(v, t.name);
  if (m.name == "parent") return take_name(v, t.parent);
  if (m.name == "owner") return take_text(v, s.owner);
  if (m.name == "partitions") return take_number(v, s.partitions, 1, UINT32_MAX);
  if (m.name == "replication_factor")
    return take_number(v, s.replication_factor, 1, kReplicationFactorMax);
  if (m.name == "min_in_sync") return take_number(v, s.min_in_sync, 1, kReplicationFactorMax);
  if (m.name == "retention_ms") return take_retention(v, s.retention_ms);
  if (m.name == "local_retention_ms") return take_number(v, s.local_retention_ms);
  if (m.name == "visibility_timeout_ms") return take_number(v, s.visibility_timeout_ms);
  if (m.name == "max_in_flight_per_partition")
    return take_number(v, s.max_in_flight_per_partition, 1);
  if (m.name == "max_acked_ahead_per_partition")
    return take_number(v, s.max_acked_ahead_per_partition, 1);
  if (m.name == "fanout_delay_ms")
    return take_number(v, t.fanout_delay_ms, 0, kFanoutDelayMillisMax);
  if (m.name == "schemas") return take_schemas(v, t.schemas);
  if (m.name == "deduplication_window_ms") return take_number(v, s.ordering.window_ms);
  if (m.name == "deduplication_scope") {
    NARAD_TRY(s.ordering.topic_scope,
              parse_topic_scope(json::as<std::string_view>(v).value_or("")));
    return ok();
  }
  if (m.name == "replica" || m.name == "paused" || m.name == "ordered") {
    if (!v.is(json::Kind::boolean)) return bad_input("expected true or false");
    (m.name == "replica" ? t.replica
                         : (m.name == "paused" ? s.paused : s.ordering.ordered).emplace()) =
        v.as_bool();
    return ok();
  }
  for (const auto& [group, prefix] : kAnnotationGroups) {
    if (m.name == group) return take_annotations(v, prefix, s.annotations);
  }
  NARAD_TRY(take_retry_setting(m, retries).value_or(bad_input("a topic has no such field")));
  NARAD_TRY(s.retries, resolve_retry_change(retries));
  return ok();
}

Result<void> take_user_member(const json::Member& m, UserDefinition& user) {
  if (m.name == "username") {
    NARAD_TRY(take_text(m.value, user.username));
    return validate_username(user.username);
  }
  if (m.name == "grants") {
    NARAD_TRY(user.grants, parse_grants(cat(R"({"grants":)", m.value.raw(), '}')));
    return ok();
  }
  if (m.name == "password_hash") {
    NARAD_TRY(take_text(m.value, user.password_hash));
    const std::string_view hash = user.password_hash;
    if (is_password_hash(hash) && hash.substr(4, 2) <= kHashCostMax) return ok();
    return bad_input(cat("expected a bcrypt hash with a cost of at most ", kHashCostMax));
  }
  if (m.name != "access_keys") return bad_input("a user has no such field");
  NARAD_TRY(
      take_objects<AccessKey>(m.value, user.access_keys, [](json::Decoder& d, AccessKey& key) {
        d.field("id", key.id).field("seed", key.seed).field("check", key.check);
        d.field("created_at_ms", key.created_at);
      }));
  for (const AccessKey& key : user.access_keys) {
    for (const std::string* part : {&key.id, &key.seed, &key.check}) {
      const auto is_alphanumeric = [](char c) {
        return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
      };
      if (part->empty() || part->size() > 64 || !std::ranges::all_of(*part, is_alphanumeric))
        return bad_input("each key needs its id, seed and check as they were exported");
    }
  }
  return ok();
}

// Reads the lists of a file. Finding a position reads the text before it, so an entry's own is
// counted from that of the entry before.
class DefinitionsReader {
 public:
  explicit DefinitionsReader(const json::Document& document) : document_(document) {}

  Result<void> read_members(json::Value object,
                            const std::function<Result<void>(const json::Member&)>& take) const {
    if (!object.is(json::Kind::object)) return at(object, "expected an object");
    std::set<std::string_view> seen;
    for (std::size_t i = 0; i < object.size(); ++i) {
      const json::Member m = object.member(i);
      const Result<void> taken =
          seen.insert(m.name).second ? take(m) : bad_input("it is given twice");
      if (taken) continue;
      if (taken.error().has(kLocated)) return taken;
      return bad_input(cat(json::position_of_name(document_, m.value), ": ",
                           json::quote(shortened(m.name, 64, "...")), ": ", taken.error().text()))
          .with_reason(kLocated);
    }
    return ok();
  }

  // `read` returns the entry's name.
  Result<void> read_list(
      json::Value list, std::string_view key,
      const std::function<Result<std::string>(json::Value, std::string)>& read) const {
    if (!list.is(json::Kind::array)) return bad_input("expected an array");
    std::set<std::string> names;
    const char* counted = list.raw().data();
    std::int64_t line = line_of(list);
    for (std::size_t i = 0; i < list.size(); ++i) {
      const json::Value entry = list.element(i);
      line += std::count(std::exchange(counted, entry.raw().data()), entry.raw().data(), '\n');
      NARAD_TRY(const std::string name, read(entry, cat("line ", line)));
      if (name.empty()) return at(entry, cat("this entry has no \"", key, '"'));
      if (!names.insert(name).second) return at(entry, cat(name, " is listed twice"));
    }
    return ok();
  }

  Error at(json::Value value, std::string_view text) const {
    return bad_input(cat(json::position_of(document_, value), ": ", text)).with_reason(kLocated);
  }

 private:
  static constexpr ErrorReason kLocated{"located"};

  std::int64_t line_of(json::Value value) const {
    const std::string position = json::position_of(document_, value);  // "line L, column C"
    return parse_number<std::int64_t>(position.substr(5, position.find(',') - 5)).value_or(0);
  }

  const json::Document& document_;
};

Result<std::string> read_topic_definition(const DefinitionsReader& reader, json::Value entry,
                                          TopicDefinition& t) {
  RetryFields retries;
  NARAD_TRY(reader.read_members(
      entry, [&](const json::Member& m) { return take_topic_member(m, t, retries); }));
  if (t.parent.empty() && (t.replica || t.fanout_delay_ms != 0))
    return reader.at(entry, "replica and fanout_delay_ms need a parent");
  if (!t.parent.empty() && !t.schemas.empty())
    return reader.at(entry, "a child uses the schemas of its parent");
  return t.name;
}

}  // namespace

std::string encode_definitions(const metastore::State& state, bool with_secrets) {
  json::Writer w;
  w.begin_object().member("version", kDefinitionsVersion).key("topics").begin_array();
  state.topics.for_each([&](const auto& row) { write_topic_definition(w, *row); });
  w.end_array().key("users").begin_array();
  state.users.for_each([&](const auto& user) { write_user_definition(w, *user, with_secrets); });
  return w.end_array().end_object().take() + '\n';
}

Result<Definitions> decode_definitions(std::string_view text) {
  NARAD_TRY(const json::Document document, json::parse_relaxed(text, kDefinitionsDepthMax));
  const DefinitionsReader reader(document);
  Definitions out;
  const auto read_topic = [&](json::Value entry, std::string where) {
    return read_topic_definition(reader, entry,
                                 out.topics.emplace_back(TopicDefinition{std::move(where)}));
  };
  const auto read_user = [&](json::Value entry, std::string where) -> Result<std::string> {
    UserDefinition& user = out.users.emplace_back(UserDefinition{std::move(where)});
    NARAD_TRY(reader.read_members(
        entry, [&](const json::Member& m) { return take_user_member(m, user); }));
    return user.username;
  };
  NARAD_TRY(reader.read_members(document.root(), [&](const json::Member& m) -> Result<void> {
    if (m.name == "topics") return reader.read_list(m.value, "name", read_topic);
    if (m.name == "users") return reader.read_list(m.value, "username", read_user);
    if (m.name != "version") return bad_input(R"(expected "version", "topics" or "users")");
    if (m.value.raw() == cat(kDefinitionsVersion)) return ok();
    return bad_input(cat("this release reads only version ", kDefinitionsVersion));
  }));
  return out;
}

}  // namespace narad::api
