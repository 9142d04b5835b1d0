#pragma once
// Authorization rules: which actions a caller's grants and topic ownership allow. Pure functions.
#include <string_view>

#include "internal/cluster/metastore/state.h"
#include "internal/core/model/topic.h"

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
// Returns whether the caller may change or delete the topic, as an admin or as its owner. Returns
// true for a null `topic` (it does not exist), so that the caller gets 404 instead of 403.
bool may_manage(const Caller& caller, const Topic* topic);
// Returns whether the caller may assign these grants to a user. Only root may assign admin grants;
// any admin may assign the others.
bool may_assign_grants(const Caller& caller, const std::vector<Grant>& grants);

}  // namespace narad::security
