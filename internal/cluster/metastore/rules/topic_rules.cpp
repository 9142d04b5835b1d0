#include "internal/cluster/metastore/rules/topic_rules.h"

#include <algorithm>

#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

char upper_case(char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; }

// Returns the first other topic with this name in any case. It follows only the spellings with
// which some topic's name begins.
std::optional<std::string> find_other_spelling(const State& state, std::string_view name) {
  for (std::vector<std::string> pending{""}; !pending.empty();) {
    const std::string prefix = std::move(pending.back());
    pending.pop_back();
    const bool exists = state.topics.contains(prefix);
    if (prefix.size() == name.size()) {
      if (exists && prefix != name) return prefix;
      continue;
    }
    const std::vector<TopicRowPtr> next = state.topics.after(prefix, 1);
    if (next.empty() || !next.front()->topic.name.starts_with(prefix)) continue;
    const char c = name[prefix.size()];
    pending.push_back(prefix + to_lower(c));
    if (upper_case(c) != to_lower(c)) pending.push_back(prefix + upper_case(c));
  }
  return std::nullopt;
}

}  // namespace

Result<void> check_letter_case(const State& state, std::string_view name) {
  const std::optional<std::string> similar = find_other_spelling(state, name);
  if (!similar) return ok();
  return Error(Errc::conflict,
               cat("topic name ", name, " differs only in letter case from the existing topic ",
                   *similar, ": use that topic, or choose another name"));
}

Result<void> check_a_member_stays(const State& state) {
  bool any_drains = false, any_stays = false;
  state.members.for_each([&](const std::shared_ptr<const Member>& m) {
    if (m->status != MemberStatus::alive) return;
    (m->draining || m->leaving ? any_drains : any_stays) = true;
  });
  if (any_stays || !any_drains) return ok();
  return Error(Errc::unavailable,
               "every live member is being decommissioned, so none can take new partitions: add "
               "or restart a node, or cancel a decommission");
}

}  // namespace narad::metastore
