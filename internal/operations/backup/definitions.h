#pragma once
// The topics and users of an export, as far as a backup needs to understand them. Each keeps its
// JSON text, so that no setting is lost. Pure.
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"

namespace narad::backup {

// Down to the innermost value of a schema.
inline constexpr std::size_t kNestingMax = json::kBodyDepthMax + 8;

struct TopicEntry {
  std::string json;
  std::string parent, dead_letter_topic;
  std::uint32_t partitions = 0;
  std::int64_t retention_ms = 0, fanout_delay_ms = 0, window_ms = 0;
  bool replica = false, fanout_only = false, ordered = false;
  bool paused = false;  // an export leaves it out
};

struct Definitions {
  std::map<std::string, TopicEntry, std::less<>> topics;
  std::map<std::string, std::string> users;  // the JSON text of each
};

// These fail with invalid_argument, also for a name that is there already.
Result<TopicEntry*> add_topic(Definitions& to, json::Value entry);
Result<void> add_user(Definitions& to, json::Value entry);
Result<Definitions> parse_export(std::string_view text);

using Names = std::set<std::string>;
// Returns the topics that match a pattern, or all without one. Errors: not_found, for a pattern
// without a match.
Result<Names> matching(const Definitions& all, const std::vector<std::string>& patterns);
enum class Parents : std::uint8_t { left_out, included };
// Adds the children and the dead-letter topics, theirs too, and perhaps the parents.
Names with_linked(const Definitions& all, Names topics, Parents parents);

// Returns the entry with these members in place of its own. An empty text removes a member.
std::string with_members(const std::string& entry, std::map<std::string, std::string> members);

}  // namespace narad::backup
