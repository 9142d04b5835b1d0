#pragma once
// JSON request and response bodies of the user routes. Pure functions.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/security/security.h"
#include "pkg/json/writer.h"

namespace narad::api {

// Writes the member "grants", or nothing if there are none.
void write_grants(json::Writer& w, const std::vector<Grant>& grants);
// Returns `{"username":…}` and a newline. Never includes the password or its hash.
std::string user_body(const User& user, const std::vector<std::string>& warnings = {});
// The name of each topic's dead-letter topic.
using DeadLetterLinks = std::map<std::string, std::string>;
// Returns the response to the deletion of a user whose links have passed to the caller.
std::string passed_links_body(const DeadLetterLinks& links);
// Returns an array of all users in ascending name order, and a newline.
std::string user_list_body(const metastore::State& state);

// These parse and validate the three request bodies. All errors are invalid_argument.
Result<security::NewUser> parse_new_user(std::string body);
Result<std::vector<Grant>> parse_grants(std::string body);
struct PasswordChange {
  std::string new_password;
  std::optional<std::string> current_password;
};
Result<PasswordChange> parse_password_change(std::string body);

}  // namespace narad::api
