#pragma once
// Authorization rules: which actions a caller's grants and topic ownership allow. Pure functions.
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/topics/topic.h"
#include "pkg/base/result.h"

namespace narad::security {

// The sender of a request: the user's row at the time of authentication. Null if security is
// disabled; a null caller has the rights of root.
using Caller = metastore::UserPtr;

// Returns the username, or "" if security is disabled.
std::string_view name_of(const Caller& caller);
bool is_root(const Caller& caller);
// Returns true for root and for users with an admin grant, who may act on every topic.
bool is_admin(const Caller& caller);
// Returns whether the caller is an admin or has an `action` grant with a pattern that matches
// `topic`.
bool may(const Caller& caller, GrantAction action, std::string_view topic);
// Returns whether the caller may change or delete the topic: as an admin, or as its owner with a
// create grant on it. Returns true for a null `topic` (it does not exist), so that the caller gets
// 404 instead of 403.
bool may_manage(const Caller& caller, const Topic* topic);
// Returns the reason, as a sentence without its subject. REQUIRES: may_manage() is false.
std::string why_not_manager(const Caller& caller, const Topic& topic);
// Returns whether the topic's owner is a user who may not manage it.
bool owner_lacks_grant(const metastore::State& state, const Topic& topic);
// Returns forbidden if a link that carries messages from one topic to another would let the caller
// read what it may not consume: in that topic, or in one that it passes messages on to.
Result<void> check_link_reveals_nothing(const metastore::State& state, const Caller& caller,
                                        std::string_view from, std::string_view to);

// A user may have a dead-letter link if it may produce to the target, and the link reveals nothing.
enum class LinkStanding : std::uint8_t {
  good,      // also if there is no link
  revoked,   // its maker may no longer have it, so it is not used
  doubtful,  // its maker is not known, and the topic's owner may not have it
};
LinkStanding link_standing(const metastore::State& state, const Topic& source);
// Returns the topics whose dead-letter links depend on the user's rights, in the order of names.
std::vector<metastore::TopicRowPtr> links_of(const metastore::State& state, std::string_view user);
// Returns a warning for each link that is not used while its maker has the grants of `user`.
std::vector<std::string> stopped_links(const metastore::State& state, const User& user);
// Returns whether the owner of a child can read through it what it may not consume in the parent.
bool reveals_parent(const metastore::State& state, const Topic& child);

// Returns whether the caller may assign these grants to a user. Only root may assign admin grants;
// any admin may assign the others.
bool may_assign_grants(const Caller& caller, const std::vector<Grant>& grants);

}  // namespace narad::security
