#include "internal/security/rights.h"

#include <algorithm>
#include <memory>
#include <set>

#include "pkg/base/quoting.h"
#include "pkg/base/text.h"

namespace narad::security {
namespace {

bool has_admin_grant(const std::vector<Grant>& grants) {
  return std::any_of(grants.begin(), grants.end(),
                     [](const Grant& g) { return g.action == GrantAction::admin; });
}

bool owns(const Caller& caller, const Topic& topic) {
  return !topic.owner.empty() && topic.owner == name_of(caller);
}

// Returns the user on whose rights the topic's dead-letter link depends, or "" if there is none.
std::string_view maker_of_link(const Topic& source) {
  if (source.dead_letter_incarnation == Incarnation(0)) return {};
  return source.dead_letter_user.empty() ? source.owner : source.dead_letter_user;
}

// `maker` is null if that user does not exist.
LinkStanding standing_with(const metastore::State& state, const Topic& source,
                           const Caller& maker) {
  if (maker && may(maker, GrantAction::produce, source.dead_letter_topic) &&
      check_link_reveals_nothing(state, maker, source.name, source.dead_letter_topic)) {
    return LinkStanding::good;
  }
  return source.dead_letter_user.empty() ? LinkStanding::doubtful : LinkStanding::revoked;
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
  return owns(caller, *topic) && may(caller, GrantAction::create, topic->name);
}

std::string why_not_manager(const Caller& caller, const Topic& topic) {
  if (!owns(caller, topic)) return cat("neither owns ", topic.name, " nor has an admin grant");
  return cat("owns ", topic.name,
             ", but has no create grant that matches it: ask an admin for that grant");
}

bool owner_lacks_grant(const metastore::State& state, const Topic& topic) {
  const Caller owner = state.users.get(topic.owner);
  return owner && !may_manage(owner, &topic);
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
  const std::string_view maker = maker_of_link(source);
  return maker.empty() ? LinkStanding::good : standing_with(state, source, state.users.get(maker));
}

std::vector<metastore::TopicRowPtr> links_of(const metastore::State& state, std::string_view user) {
  std::vector<metastore::TopicRowPtr> sources;
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    if (maker_of_link(row->topic) == user) sources.push_back(row);
  });
  return sources;
}

std::vector<std::string> stopped_links(const metastore::State& state, const User& user) {
  const Caller maker = std::make_shared<const User>(user);
  std::vector<std::string> warnings;
  for (const metastore::TopicRowPtr& row : links_of(state, user.username)) {
    const Topic& source = row->topic;
    if (standing_with(state, source, maker) != LinkStanding::revoked) continue;
    warnings.push_back(
        cat("the dead letters of ", source.name, " no longer reach ", source.dead_letter_topic,
            ", because the grants of user ", user.username,
            ", who linked them, do not allow that: to take the link over, run ",
            shell_command("narad topic edit", {source.name},
                          cat("--dead-letter-topic ", shell_quote(source.dead_letter_topic)))));
  }
  return warnings;
}

bool reveals_parent(const metastore::State& state, const Topic& child) {
  const Caller owner = child.parent.empty() ? nullptr : state.users.get(child.owner);
  return owner && !check_link_reveals_nothing(state, owner, child.parent, child.name);
}

bool may_assign_grants(const Caller& caller, const std::vector<Grant>& grants) {
  return is_root(caller) || (is_admin(caller) && !has_admin_grant(grants));
}

}  // namespace narad::security
