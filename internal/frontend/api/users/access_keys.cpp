// Handlers that add, list and remove the access keys of a user.
#include "internal/frontend/api/member_wait.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/api/users/user_changes.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// Leaves the object open.
void write_access_key(json::Writer& w, Context& context, const std::string& username,
                      const AccessKey& key) {
  w.begin_object().member("access_key_id", key.id).member("username", username);
  w.member("created_at_ms", key.created_at);
  w.member("master_secret", context.security.access_keys().master_secret_of(key));
}

// Another admin could otherwise act as root.
std::optional<http::Response> protect_root_keys(const Call& call, const User& user) {
  if (!user.root || security::is_root(call.caller)) return std::nullopt;
  return forbidden("only root can change the access keys of root");
}

}  // namespace

Task<http::Response> add_access_key(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const std::string name(request.match.param("username"));
  for (int attempt = 1;; ++attempt) {
    const auto found = co_await user_to_change(context, name);
    if (!found) co_return fail_write(context, call, "add access key", found.error());
    if (found.value() == nullptr) co_return user_not_found();
    if (auto denied = protect_root_keys(call, *found.value())) co_return std::move(*denied);
    const auto added = co_await context.security.add_access_key(found.value());
    if (changed_meanwhile(added) && attempt < kTries) continue;
    if (!added) co_return fail_write(context, call, "add access key", added.error());
    call.target = cat(name, ' ', added.value().stored.id);
    json::Writer w;
    write_access_key(w, context, name, added.value().stored);
    w.member("secret_access_key", added.value().secret).end_object();
    http::Response response = http::json_response(201, w.take() + '\n');
    response.no_store = true;
    co_return response;
  }
}

Task<http::Response> list_access_keys(Context& context, http::Request request) {
  (void)co_await context.broker.catch_up();  // without a leader, the local state is shown
  const metastore::UserPtr user =
      context.security.view()->users.get(request.match.param("username"));
  if (user == nullptr) co_return user_not_found();
  json::Writer w;
  w.begin_array();
  for (const AccessKey& key : user->access_keys) {
    write_access_key(w, context, user->username, key);
    w.end_object();
  }
  co_return http::json_response(200, w.end_array().take() + '\n');
}

Task<http::Response> remove_access_key(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const std::string name(request.match.param("username")), id(request.match.param("id"));
  call.target = cat(name, ' ', id);
  const auto found = co_await user_to_change(context, name);
  if (!found) co_return fail_write(context, call, "remove access key", found.error());
  if (found.value() == nullptr) co_return user_not_found();
  if (auto denied = protect_root_keys(call, *found.value())) co_return std::move(*denied);
  const auto removed = co_await context.security.remove_access_key(name, id);
  if (!removed) co_return fail_write(context, call, "remove access key", removed.error());
  co_return co_await once_members_know(context, http::empty_response(204));
}

}  // namespace narad::api
