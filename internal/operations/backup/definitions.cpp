#include "internal/operations/backup/definitions.h"

#include <utility>

#include "internal/core/model/names.h"
#include "internal/core/model/topics/topic.h"
#include "internal/core/model/user.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"
#include "pkg/json/relaxed.h"
#include "pkg/json/writer.h"

namespace narad::backup {
namespace {

constexpr json::Dialect kOptionalFields{.skips_null = true,
                                        .not_object = "a JSON object was expected",
                                        .wrong_kind = "field {field} is not {wanted}",
                                        .not_integer = "field {field} is not a whole number",
                                        .out_of_range = "field {field} is too large"};

}  // namespace

Result<TopicEntry*> add_topic(Definitions& to, json::Value entry) {
  TopicEntry topic;
  std::string name;
  json::Fields fields(entry, kOptionalFields);
  fields.field("name", name).field("partitions", topic.partitions);
  fields.field("parent", topic.parent).field("dead_letter_topic", topic.dead_letter_topic);
  fields.field("retention_ms", topic.retention_ms).field("fanout_delay_ms", topic.fanout_delay_ms);
  fields.field("deduplication_window_ms", topic.window_ms).field("ordered", topic.ordered);
  fields.field("replica", topic.replica).field("fanout_only", topic.fanout_only);
  NARAD_TRY(fields.finish());
  NARAD_TRY(validate_topic_name(name));
  if (topic.retention_ms < 0 || topic.window_ms < 0 || topic.window_ms > kWindowMillisMax ||
      topic.fanout_delay_ms < 0 || topic.fanout_delay_ms > kFanoutDelayMillisMax)
    return bad_input(cat("topic ", name, " has a time that is out of range"));
  topic.json = json::compact(entry.raw()).value_or("{}");
  const auto [at, is_new] = to.topics.emplace(name, std::move(topic));
  if (!is_new) return bad_input(cat("topic ", name, " is defined twice"));
  return &at->second;
}

Result<void> add_user(Definitions& to, json::Value entry) {
  std::string name;
  NARAD_TRY(json::Fields(entry, kOptionalFields).field("username", name).finish());
  NARAD_TRY(validate_username(name));
  if (to.users.emplace(name, json::compact(entry.raw()).value_or("{}")).second) return ok();
  return bad_input(cat("user ", name, " is defined twice"));
}

// A tree of the whole export would take many times its size.
Result<Definitions> parse_export(std::string_view text) {
  const Error unreadable(Errc::data_loss, "the server's response is not an export");
  const Result<std::string> strict = json::relaxed_to_json(text, kNestingMax);
  if (!strict || !strict.value().starts_with('{')) return unreadable;
  text = strict.value();
  text = text.substr(0, text.rfind('}') + 1);
  Definitions out;
  int lists = 0;
  NARAD_TRY(json::for_each_child(text, [&](std::string_view name, std::string_view list) {
    const bool has_topics = name == R"("topics")";
    if ((!has_topics && name != R"("users")") || !list.starts_with('[')) return Result<void>(ok());
    ++lists;
    return json::for_each_child(list, [&](std::string_view, std::string_view item) -> Result<void> {
      NARAD_TRY(const json::Document entry, json::Document::parse(std::string(item), kNestingMax));
      if (!has_topics) return add_user(out, entry.root());
      NARAD_TRY(add_topic(out, entry.root()));
      return ok();
    });
  }));
  if (lists != 2) return unreadable;
  return out;
}

Result<Names> matching(const Definitions& all, const std::vector<std::string>& patterns) {
  Names found;
  for (const std::string& pattern : patterns.empty() ? std::vector<std::string>{"*"} : patterns) {
    bool has_match = patterns.empty();
    for (const auto& [name, topic] : all.topics) {
      if (!pattern_matches(pattern, name)) continue;
      found.insert(name);
      has_match = true;
    }
    if (has_match) continue;
    return Error(Errc::not_found, cat("no topic matches ", json::quote(pattern),
                                      ": give a name, or a prefix followed by *"));
  }
  return found;
}

Names with_linked(const Definitions& all, Names topics, Parents parents) {
  std::multimap<std::string_view, std::string> links;
  for (const auto& [name, topic] : all.topics) {
    links.emplace(name, topic.dead_letter_topic);
    links.emplace(topic.parent, name);
    if (parents == Parents::included) links.emplace(name, topic.parent);
  }
  for (std::vector<std::string> open(topics.begin(), topics.end()); !open.empty();) {
    const auto [first, last] = links.equal_range(open.back());
    open.pop_back();
    for (auto link = first; link != last; ++link) {
      if (all.topics.contains(link->second) && topics.insert(link->second).second)
        open.push_back(link->second);
    }
  }
  return topics;
}

std::string with_members(const std::string& entry, std::map<std::string, std::string> members) {
  const json::Document parsed = json::Document::parse(entry, kNestingMax).value();
  for (std::size_t i = 0; i < parsed.root().size(); ++i) {
    const json::Member member = parsed.root().member(i);
    members.emplace(member.name, member.value.raw());
  }
  json::Writer w;
  w.begin_object();
  for (const auto& [name, value] : members) {
    if (!value.empty()) w.key(name).raw(value);
  }
  return w.end_object().take();
}

}  // namespace narad::backup
