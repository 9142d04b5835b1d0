#include "internal/security/rights.h"

#include <algorithm>
#include <set>

#include "pkg/base/text.h"

namespace narad::security {
namespace {

bool has_admin_grant(const std::vector<Grant>& grants) {
  return std::any_of(grants.begin(), grants.end(),
                     [](const Grant& g) { return g.action == GrantAction::admin; });
}

}  // namespace

std::string_view name_of(const Caller& caller) {
  return caller != nullptr ? std::string_view(caller->username) : std::string_view();
}

bool is_root(const Caller& caller) { return caller == nullptr || caller->root; }

bool is_admin(const Caller& caller) { return is_root(caller) || has_admin_grant(caller->grants); }

bool may(const Caller& caller, GrantAction action, std::string_view topic) {
  if (is_admin(caller)) return true;
  return std::any_of(caller->grants.begin(), caller->grants.end(), [&](const Grant& g) {
    return g.action == action &&
           std::any_of(g.patterns.begin(), g.patterns.end(),
                       [&](const std::string& pattern) { return pattern_matches(pattern, topic); });
  });
}

bool may_manage(const Caller& caller, const Topic* topic) {
  if (topic == nullptr || is_admin(caller)) return true;
  return !topic->owner.empty() && topic->owner == caller->username;
}

Result<void> check_link_reveals_nothing(const metastore::State& state, const Caller& caller,
                                        std::string_view from, std::string_view to) {
  if (may(caller, GrantAction::consume, from)) return ok();
  std::set<std::string_view> seen{to};
  for (std::vector<std::string_view> pending{to}; !pending.empty();) {
    const std::string_view name = pending.back();
    pending.pop_back();
    if (may(caller, GrantAction::consume, name)) {
      return Error(Errc::forbidden, cat("user ", name_of(caller), " has no consume grant on ", from,
                                        ", and could read its messages through ", name,
                                        ": ask an admin to link them"));
    }
    const metastore::TopicRow* row = state.topics.find(name);
    if (row == nullptr) continue;
    const auto follow = [&](std::string_view next) {
      if (seen.insert(next).second) pending.push_back(next);
    };
    std::ranges::for_each(row->topic.children, follow);
    if (row->topic.dead_letter_incarnation != Incarnation(0)) follow(row->topic.dead_letter_topic);
  }
  return ok();
}

LinkStanding link_standing(const metastore::State& state, const Topic& source) {
  const bool known = !source.dead_letter_user.empty();
  const std::string& name = known ? source.dead_letter_user : source.owner;
  if (source.dead_letter_incarnation == Incarnation(0) || name.empty()) return LinkStanding::good;
  const Caller user = state.users.get(name);
  if (user && may(user, GrantAction::produce, source.dead_letter_topic) &&
      check_link_reveals_nothing(state, user, source.name, source.dead_letter_topic)) {
    return LinkStanding::good;
  }
  return known ? LinkStanding::revoked : LinkStanding::doubtful;
}

bool reveals_parent(const metastore::State& state, const Topic& child) {
  const Caller owner = child.parent.empty() ? nullptr : state.users.get(child.owner);
  return owner && !check_link_reveals_nothing(state, owner, child.parent, child.name);
}

bool may_assign_grants(const Caller& caller, const std::vector<Grant>& grants) {
  return is_root(caller) || (is_admin(caller) && !has_admin_grant(grants));
}

}  // namespace narad::security
