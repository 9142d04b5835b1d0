// Handlers that create, list, get and delete users, and set their grants and passwords.
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/member_wait.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/api/topics/loss_guard.h"
#include "internal/frontend/api/users/user_changes.h"
#include "internal/frontend/api/users/user_json.h"
#include "internal/security/rights.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

// Returns a text such as "produce:a,b consume:a".
std::string grants_text(const std::vector<Grant>& grants) {
  std::string text;
  for (const Grant& grant : grants) {
    text += cat(text.empty() ? "" : " ", to_string(grant.action));
    for (const std::string& pattern : grant.patterns)
      text += cat(&pattern == grant.patterns.data() ? ':' : ',', pattern);
  }
  return cat('[', text, ']');
}

http::Response only_root(const security::Caller& caller) {
  return forbidden(cat("user ", security::name_of(caller),
                       " is not root, and only root can assign admin grants"));
}

// Makes the caller the maker of the user's dead-letter links, and adds them to `passed`.
// The arguments outlive the task.
Task<Result<void>> take_over_links(Context& context, const Call& call, LossGuard& guard,
                                   const std::string& user, DeadLetterLinks& passed) {
  const std::vector<metastore::TopicRowPtr> sources =
      security::links_of(*context.broker.view(), user);
  for (const metastore::TopicRowPtr& listed : sources) {
    const Topic& source = listed->topic;
    // Another request may have changed the link while the earlier ones were passed on.
    const metastore::TopicRowPtr now = context.broker.view()->topics.get(source.name);
    if (!now || now->topic.dead_letter_incarnation != source.dead_letter_incarnation ||
        passed.contains(source.name))
      continue;
    metastore::TopicPatch patch;
    patch.retries.dead_letter_topic = source.dead_letter_topic;
    patch.retries.dead_letter_user = security::name_of(call.caller);
    const auto changed = co_await guard.alter_topic(source.name, std::move(patch));
    if (!changed)
      co_return changed.error().with_context("taking over the dead-letter link of " + source.name);
    passed.emplace(source.name, source.dead_letter_topic);
    call.details.push_back("takes over the dead-letter link of " + source.name);
  }
  co_return ok();
}

}  // namespace

Task<http::Response> create_user(Context& context, http::Request request) {
  const Call& call = call_of(request);
  auto user = parse_new_user(std::move(request.body));
  if (!user) co_return fail(context.env.log, "create user", user.error());
  call.target = user.value().username;
  if (!security::may_assign_grants(call.caller, user.value().grants))
    co_return only_root(call.caller);
  if (context.security.view()->users.contains(call.target)) {  // the local replica may be stale
    const Result<void> current = co_await context.broker.catch_up();
    if (!current) co_return fail_write(context, call, "create user", current.error());
  }
  auto created = co_await context.security.create_user(std::move(user.value()));
  if (!created) co_return fail_write(context, call, "create user", created.error());
  co_return http::json_response(201, user_body(created.value()));
}

Task<http::Response> list_users(Context& context, http::Request) {
  co_return http::json_response(200, user_list_body(*context.security.view()));
}

Task<http::Response> get_user(Context& context, http::Request request) {
  const metastore::ViewPtr view = context.security.view();
  const User* user = view->users.find(request.match.param("username"));
  if (user == nullptr) co_return user_not_found();
  co_return http::json_response(200, user_body(*user));
}

Task<http::Response> delete_user(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const security::Caller caller = call.caller;
  const std::string name(request.match.param("username"));
  Result<LossGuard> guard = LossGuard::of(context, request);
  if (!guard) co_return fail(context.env.log, "delete user", guard.error());
  DeadLetterLinks passed;
  for (int attempt = 1;; ++attempt) {
    const auto found = co_await user_to_change(context, name);
    if (!found) co_return fail_write(context, call, "delete user", found.error());
    const metastore::UserPtr user = found.value();
    if (user == nullptr) co_return user_not_found();
    if (user->root) co_return forbidden("the root user cannot be deleted");
    if (security::name_of(caller) == name)
      co_return forbidden("users cannot delete their own account");
    // The links pass first, so that they never stop, and a failed request can be repeated.
    if (auto taken = co_await take_over_links(context, call, guard.value(), name, passed); !taken)
      co_return fail_write(context, call, "delete user", taken.error());
    auto deleted = co_await context.security.delete_user(user);
    if (changed_meanwhile(deleted) && attempt < kTries) continue;
    if (!deleted) co_return fail_write(context, call, "delete user", deleted.error());
    // Only now is this node sure to know the links that were made before the deletion.
    if (auto taken = co_await take_over_links(context, call, guard.value(), name, passed); !taken) {
      const Error partly(Errc::unknown_outcome,
                         cat("the user was deleted, but ", taken.error().text(),
                             "; narad cluster doctor lists the links that have stopped"));
      co_return fail_operation(context, call, "delete user", partly);
    }
    http::Response response = passed.empty() ? http::empty_response(204)
                                             : http::json_response(200, passed_links_body(passed));
    if (user->access_keys.empty()) co_return response;
    co_return co_await once_members_know(context, std::move(response));
  }
}

Task<http::Response> set_user_grants(Context& context, http::Request request) {
  const security::Caller caller = call_of(request).caller;
  const std::string name(request.match.param("username"));
  const auto grants = parse_grants(std::move(request.body));
  if (!grants) co_return fail(context.env.log, "set grants", grants.error());
  if (security::name_of(caller) == name)
    co_return forbidden("users cannot change their own grants");
  if (!security::may_assign_grants(caller, grants.value())) co_return only_root(caller);
  for (int attempt = 1;; ++attempt) {
    const auto found = co_await user_to_change(context, name);
    if (!found) co_return fail_write(context, call_of(request), "set grants", found.error());
    const metastore::UserPtr user = found.value();
    if (user == nullptr) co_return user_not_found();
    if (user->root) co_return forbidden("the root user needs no grants");
    call_of(request).details = {
        cat("grants ", grants_text(user->grants), " to ", grants_text(grants.value()))};
    auto changed = co_await context.security.set_grants(user, grants.value());
    if (changed) {
      const std::vector<std::string> stopped =
          security::stopped_links(*context.broker.view(), changed.value());
      http::Response response = http::json_response(200, user_body(changed.value(), stopped));
      if (user->access_keys.empty()) co_return response;
      co_return co_await once_members_know(context, std::move(response));
    }
    if (changed_meanwhile(changed) && attempt < kTries) continue;
    co_return fail_write(context, call_of(request), "set grants", changed.error());
  }
}

Task<http::Response> set_user_password(Context& context, http::Request request) {
  const security::Caller caller = call_of(request).caller;
  const std::string name(request.match.param("username"));
  const auto change = parse_password_change(std::move(request.body));
  if (!change) co_return fail(context.env.log, "set password", change.error());
  for (int attempt = 1;; ++attempt) {
    const auto found = co_await user_to_change(context, name);
    if (!found) co_return fail_write(context, call_of(request), "set password", found.error());
    const metastore::UserPtr user = found.value();
    if (user == nullptr) co_return user_not_found();
    if (user->root && !security::is_root(caller)) {
      co_return forbidden("only root can change the root password");
    }
    if (!security::is_admin(caller)) {
      const std::string current = change.value().current_password.value_or("");
      auto right = co_await context.security.authenticator().is_password_of(user, current);
      if (!right) co_return fail(context.env.log, "set password", right.error());
      if (!right.value()) co_return forbidden("current_password is missing or wrong");
    }
    auto changed = co_await context.security.set_password(user, change.value().new_password);
    if (changed) co_return http::empty_response(204);
    if (changed_meanwhile(changed) && attempt < kTries) continue;
    co_return fail_write(context, call_of(request), "set password", changed.error());
  }
}

}  // namespace narad::api
