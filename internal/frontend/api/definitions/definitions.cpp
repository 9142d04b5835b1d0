#include "internal/frontend/api/definitions/definitions.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "internal/cluster/metastore/rules/fanout_rules.h"
#include "internal/frontend/api/topics/settings.h"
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
constexpr std::string_view kHashCostMax = "14";  // a login with a dearer hash would stall a node

// An export of the largest size has fewer topics. It may have any number of users.
constexpr std::size_t kDefinedTopicsMax = 200'000;
// An entry is mostly its schemas.
constexpr std::size_t kEntryBytesMax = metastore::kTopicSchemaBytesMax + (1 << 20);

constexpr json::Dialect kEntryFields{.wrong_kind = "expected {wanted}",
                                     .not_integer = "expected a whole number"};

void write_topic_definition(json::Writer& w, const metastore::TopicRow& row,
                            decltype(Options::check_queue_attribute) check) {
  Topic t = as_defined(row.topic);
  std::erase_if(t.annotations, [&](const Annotation& a) {
    return check != nullptr && a.name.starts_with(kQueueAttributePrefix) &&
           !check(row.topic, a.name.substr(kQueueAttributePrefix.size()), a.value);
  });
  w.begin_object()
      .member("name", t.name)
      .member("owner", t.owner)
      .member("partitions", t.partitions);
  write_settings(w, t, topic_settings("replication_factor", "min_in_sync"));
  write_settings(w, t, topic_settings("retention_ms", "redelivery_backoff_ms"));
  write_settings(w, t,
                 topic_settings("redelivery_backoff_multiplier", "redelivery_backoff_max_ms"));
  if (!row.topic.dead_letter_topic_deleted())
    write_settings(w, t, topic_settings("max_deliveries", "dead_letter_topic"));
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
  // A pause is left out, or the file would pause the topic again at each import.
  write_last_settings(w, t);
  // These are written even if they are off. An import would otherwise give a new topic the default
  // of keep_acked_ms, and would not remove a limit that was set since.
  for (const TopicSetting& setting : metastore::appended_settings()) {
    if (setting.name == "ordered") continue;  // it cannot be changed
    const bool is_left = setting.kind == metastore::SettingKind::replay || !setting.field.get(t);
    if (is_left) write_settings(w, t, {&setting, 1});
  }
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

Result<std::int64_t> number_between(json::Value value, std::int64_t min, std::int64_t max) {
  const auto number = json::as<std::int64_t>(value);
  if (number && *number >= min && *number <= max) return *number;
  return bad_input(cat("expected a whole number from ", min, " to ", max));
}

Result<void> take_text(json::Value value, std::string& out) {
  if (!value.is(json::Kind::string)) return bad_input("expected a string");
  out = value.as_string();
  return ok();
}

Result<void> take_name(json::Value value, std::string& out) {
  NARAD_TRY(take_text(value, out));
  return validate_topic_name(out);
}

Result<void> take_annotations(json::Value value, std::string_view prefix, AnnotationPatch& out) {
  if (!value.is(json::Kind::object)) return bad_input("expected an object");
  if (out.set.size() + value.unique_size() > kAnnotationsMax)
    return bad_input(
        cat("a topic may have at most ", kAnnotationsMax, " tags and attributes: remove some"));
  for (std::size_t i = 0; i < value.unique_size(); ++i) {
    const json::Member member = value.unique_member(i);
    out.set.push_back({cat(prefix, member.name), {}});
    NARAD_TRY(take_text(member.value, out.set.back().value));
  }
  return ok();
}

template <class T>
Result<void> take_objects(json::Value value, std::size_t count_max, std::vector<T>& out,
                          const std::function<void(json::Decoder&, T&)>& read) {
  if (!value.is(json::Kind::array)) return bad_input("expected an array");
  if (value.size() > count_max) return bad_input(cat("expected at most ", count_max, " entries"));
  for (std::size_t i = 0; i < value.size(); ++i) {
    json::Decoder d(value.element(i), cat("entry ", i + 1));
    read(d, out.emplace_back());
    NARAD_TRY(d.finish());
  }
  return ok();
}

Result<void> take_schemas(json::Value value, std::vector<metastore::SchemaVersion>& out) {
  NARAD_TRY(take_objects<metastore::SchemaVersion>(
      value, metastore::kSchemaVersionsMax, out, [](json::Decoder& d, auto& version) {
        std::optional<std::string> text;
        d.field("strict", version.strict).raw("schema", text);
        version.text = json::compact(text.value_or("")).value_or("");
      }));
  if (std::ranges::count(out, "", &metastore::SchemaVersion::text) == 0) return ok();
  return bad_input(R"(each entry needs a "schema")");
}

Result<void> take_topic_member(json::Value entry, const json::Member& m, TopicDefinition& t) {
  if (m.name == "name") return take_name(m.value, t.name);
  if (m.name == "parent") return take_name(m.value, t.parent);
  if (m.name == "schemas") return take_schemas(m.value, t.schemas);
  for (const auto& [group, prefix] : kAnnotationGroups) {
    if (m.name == group) return take_annotations(m.value, prefix, t.settings.annotations);
  }
  json::Fields fields(entry, kEntryFields);
  const auto setting = std::ranges::find(topic_settings(), m.name, &TopicSetting::name);
  if (m.name == "partitions") {
    NARAD_TRY(t.settings.partitions, number_between(m.value, 1, UINT32_MAX));
  } else if (m.name == "fanout_delay_ms") {
    NARAD_TRY(t.fanout_delay_ms, number_between(m.value, 0, kFanoutDelayMillisMax));
  } else if (m.name == "replica") {
    fields.field(m.name, t.replica);
  } else if (setting == topic_settings().end()) {
    return bad_input("a topic has no such field");
  } else if (m.value.is(json::Kind::null) && setting->kind != metastore::SettingKind::replay) {
    return bad_input("expected a value; to keep the setting, leave it out");
  } else {
    NARAD_TRY(read_setting(fields, *setting, t.settings));
    if (fields.ok()) return check_setting(*setting, t.settings, kDefinitions);
  }
  return fields.finish();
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
  NARAD_TRY(take_objects<AccessKey>(
      m.value, kAccessKeysMax, user.access_keys, [](json::Decoder& d, AccessKey& key) {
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

// Reads a file that is valid JSON, and builds a tree for only one entry at a time.
class DefinitionsReader {
 public:
  explicit DefinitionsReader(std::string_view text) : text_(text) {}

  // Only checks the file if `out` is null.
  Result<void> read(Definitions* out) const {
    const auto topic = [&](std::string_view entry, std::string where) -> Result<std::string> {
      TopicDefinition t{std::move(where)};
      NARAD_TRY(read_topic(entry, t));
      return out != nullptr ? out->topics.emplace_back(std::move(t)).name : t.name;
    };
    const auto user = [&](std::string_view entry, std::string where) -> Result<std::string> {
      UserDefinition u{std::move(where)};
      NARAD_TRY(read_entry(
          entry, [&](json::Value, const json::Member& m) { return take_user_member(m, u); }));
      return out != nullptr ? out->users.emplace_back(std::move(u)).username : u.username;
    };
    const std::string_view root = text_.substr(text_.find_first_not_of(kSpace));
    return read_members(root.substr(0, root.find_last_not_of(kSpace) + 1),
                        [&](std::string_view name, std::string_view value) -> Result<void> {
                          if (name == "topics")
                            return read_list(value, "name", kDefinedTopicsMax, topic);
                          if (name == "users") return read_list(value, "username", SIZE_MAX, user);
                          if (name != "version")
                            return bad_input(R"(expected "version", "topics" or "users")");
                          if (value == cat(kDefinitionsVersion)) return ok();
                          return bad_input(cat("expected ", kDefinitionsVersion,
                                               ", the only version that this release reads"));
                        });
  }

 private:
  static constexpr std::string_view kSpace = " \t\r\n";
  static constexpr ErrorReason kLocated{"located"};

  // `part` is within the file's text.
  Error at(std::string_view part, std::string_view problem) const {
    const auto offset = static_cast<std::size_t>(part.data() - text_.data());
    return bad_input(cat(json::position(text_, offset), ": ", problem)).with_reason(kLocated);
  }

  // `take` gets each name without its quotes and escapes.
  Result<void> read_members(std::string_view object, const json::VisitChild& take) const {
    if (!object.starts_with('{')) return at(object, "expected an object");
    std::set<std::string> seen;
    return json::for_each_child(
        object, [&](std::string_view quoted, std::string_view value) -> Result<void> {
          NARAD_TRY(const json::Document parsed, json::Document::parse(std::string(quoted), 1));
          const std::string_view name = parsed.root().as_string();
          const Result<void> taken =
              seen.emplace(name).second ? take(name, value) : bad_input("it is given twice");
          if (taken || taken.error().has(kLocated)) return taken;
          return at(quoted,
                    cat(json::quote(shortened(name, 64, "...")), ": ", taken.error().text()));
        });
  }

  // `read` returns the entry's name.
  Result<void> read_list(
      std::string_view list, std::string_view key, std::size_t count_max,
      const std::function<Result<std::string>(std::string_view, std::string)>& read) const {
    if (!list.starts_with('[')) return bad_input("expected an array");
    std::set<std::string> names;
    const char* counted = text_.data();
    std::int64_t line = 1;
    return json::for_each_child(
        list, [&](std::string_view, std::string_view entry) -> Result<void> {
          if (names.size() == count_max)
            return at(entry,
                      cat("this list may have at most ", count_max, " entries: split the file"));
          line += std::count(std::exchange(counted, entry.data()), entry.data(), '\n');
          NARAD_TRY(const std::string name, read(entry, cat("line ", line)));
          if (name.empty()) return at(entry, cat("this entry has no \"", key, '"'));
          if (!names.insert(name).second) return at(entry, cat(name, " is listed twice"));
          return ok();
        });
  }

  Result<void> read_entry(
      std::string_view entry,
      const std::function<Result<void>(json::Value, const json::Member&)>& take) const {
    const auto is_content = [](char c) { return static_cast<unsigned char>(c) > ' '; };
    if (std::cmp_greater(std::ranges::count_if(entry, is_content), kEntryBytesMax)) {
      return at(entry,
                cat("an entry may have at most ", kEntryBytesMax,
                    " bytes apart from white space, which is more than a topic or a user holds"));
    }
    NARAD_TRY(const json::Document document,
              json::Document::parse(std::string(entry), kDefinitionsDepthMax));
    std::size_t next = 0;
    return read_members(entry, [&](std::string_view, std::string_view) {
      return take(document.root(), document.root().member(next++));
    });
  }

  Result<void> read_topic(std::string_view entry, TopicDefinition& t) const {
    NARAD_TRY(read_entry(entry, [&](json::Value object, const json::Member& m) {
      return take_topic_member(object, m, t);
    }));
    if (t.parent.empty() && (t.replica || t.fanout_delay_ms != 0))
      return at(entry, "replica and fanout_delay_ms need a parent");
    if (!t.parent.empty() && !t.schemas.empty())
      return at(entry, "a child uses the schemas of its parent");
    return ok();
  }

  const std::string_view text_;
};

}  // namespace

Topic as_defined(Topic topic) {
  topic.min_in_sync = std::max(topic.min_in_sync, topic.pending_min_in_sync);
  if (topic.dead_letter_topic_deleted()) topic.dead_letter_topic.clear();
  return topic;
}

std::string encode_definitions(const metastore::State& state, bool with_secrets,
                               decltype(Options::check_queue_attribute) check) {
  json::Writer w;
  w.begin_object().member("version", kDefinitionsVersion).key("topics").begin_array();
  state.topics.for_each([&](const auto& row) { write_topic_definition(w, *row, check); });
  w.end_array().key("users").begin_array();
  state.users.for_each([&](const auto& user) { write_user_definition(w, *user, with_secrets); });
  return w.end_array().end_object().take() + '\n';
}

Result<Definitions> decode_definitions(std::string_view text) {
  NARAD_TRY(const std::string strict, json::relaxed_to_json(text, kDefinitionsDepthMax));
  const DefinitionsReader reader(strict);
  NARAD_TRY(reader.read(nullptr));
  Definitions out;
  NARAD_TRY(reader.read(&out));
  return out;
}

}  // namespace narad::api
