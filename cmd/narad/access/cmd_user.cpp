#include <algorithm>

#include "cmd/narad/access/commands.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/operator.h"
#include "cmd/narad/common/passwords.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/common/view_parts.h"
#include "pkg/base/quoting.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"
#include "pkg/http/query.h"
#include "pkg/json/document.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

using http::Method;

// Writes a grant such as "produce:orders-*,audit" as an element of a "grants" array.
Result<void> write_grant(json::Writer& w, std::string_view grant) {
  constexpr std::string_view kActions[] = {"produce", "consume", "create", "monitor", "admin"};
  std::size_t colon = std::min(grant.find(':'), grant.size());
  std::string_view action = grant.substr(0, colon);
  if (std::find(std::begin(kActions), std::end(kActions), action) == std::end(kActions)) {
    return refuse(cat("grant \"", grant,
                      "\": the action must be produce, consume, create, monitor or admin"));
  }
  w.begin_object().member("action", action);
  std::string_view patterns = grant.substr(std::min(colon + 1, grant.size()));
  if (!patterns.empty()) {
    w.key("patterns").begin_array();
    while (!patterns.empty()) {
      std::size_t comma = std::min(patterns.find(','), patterns.size());
      if (comma > 0) w.value(patterns.substr(0, comma));
      patterns.remove_prefix(std::min(comma + 1, patterns.size()));
    }
    w.end_array();
  }
  w.end_object();
  return ok();
}

Result<void> write_grants(json::Writer& w, const std::vector<std::string>& grants) {
  w.key("grants").begin_array();
  for (const std::string& grant : grants) {
    NARAD_TRY(write_grant(w, grant));
  }
  w.end_array();
  return ok();
}

std::string user_path(std::string_view name, std::string_view rest = {}) {
  return cat("/v1/users/", http::encode_component(name), rest);
}

Result<std::string> new_password(const Arguments& args, Terminal& terminal) {
  std::string password = args.text("user-password");
  const bool from_input = args.flag("user-password-stdin");
  if (!password.empty()) {
    if (from_input) return refuse("give only one of --user-password and --user-password-stdin");
    return password;
  }
  if (!from_input && !can_prompt(terminal)) {
    return refuse(
        "--user-password is required, or --user-password-stdin to read it from standard input");
  }
  NARAD_TRY(password, read_password(terminal, cat("New password of ", args.operand(0), ": ")));
  if (!can_prompt(terminal)) return password;
  NARAD_TRY(const std::string repeated, read_password(terminal, "Repeat it: "));
  if (repeated != password) return refuse("the two passwords differ; nothing was changed");
  return password;
}

Task<Result<int>> add_user(Session& s) {
  NARAD_CO_TRY(const std::string password, new_password(s.args, s.terminal));
  json::Writer w;
  w.begin_object().member("username", s.args.operand(0)).member("password", password);
  std::vector<std::string> grants = s.args.list("grant");
  if (!grants.empty()) {
    NARAD_CO_TRY(write_grants(w, grants));
  }
  w.end_object();
  std::string body = w.take();
  co_return co_await print_response(s, client::kCreated, Method::post, "/v1/users",
                                    std::move(body));
}

// Saves the password in the contexts that log in to this cluster as that user. Returns their
// number.
Result<std::size_t> save_password(const Session& s, const std::string& password) {
  NARAD_TRY(const std::string path, context_path());
  NARAD_TRY(ContextStore store, load_contexts(path));
  const std::map<std::string, Connection> others = other_contexts(s.args);
  std::size_t changed = 0;
  for (auto& [name, context] : store.contexts) {
    if (context.user != s.args.operand(0) || context.password.empty()) continue;
    const auto is_its = [&](const std::string& one) { return same_server(context.server, one); };
    if (!others.contains(name) && std::ranges::none_of(s.login.listed, is_its)) continue;
    context.password = password;
    ++changed;
  }
  if (changed > 0) {
    NARAD_TRY(save_contexts(path, store));
  }
  return changed;
}

Task<Result<int>> change_password(Session& s) {
  NARAD_CO_TRY(const std::string password, new_password(s.args, s.terminal));
  json::Writer w;
  w.begin_object().member("new_password", password);
  if (s.login.user == s.args.operand(0)) w.member("current_password", s.login.password);
  std::string body = w.end_object().take();
  NARAD_CO_TRY(co_await print_response(s, client::kNoContent, Method::put,
                                       user_path(s.args.operand(0), "/password"), std::move(body)));
  const Result<std::size_t> saved = save_password(s, password);
  if (!saved)
    complain(s.terminal, cat("warning: the password is changed, but no context was updated: ",
                             saved.error().text()));
  if (saved && saved.value() > 0)
    print_err(s.terminal,
              cat("note: saved the new password in ", counted(saved.value(), "context"), "\n"));
  co_return 0;
}

Task<Result<int>> grant(Session& s) {
  if (s.args.list("grant").empty() != s.args.flag("none"))
    co_return usage(s, "give either the user's new grants with --grant, or --none to remove all");
  json::Writer w;
  w.begin_object();
  NARAD_CO_TRY(write_grants(w, s.args.list("grant")));
  w.end_object();
  std::string body = w.take();
  NARAD_CO_TRY(
      client::Answer answer,
      co_await s.client.call(client::kOk, Method::put, user_path(s.args.operand(0), "/grants"),
                             std::move(body), "application/json"));
  print_answer(s, answer);
  const Error unreadable(Errc::unknown_outcome, "the server's response is not a user");
  NARAD_CO_TRY(const json::Document user, read_object(std::move(answer.body), unreadable));
  for (const std::string& warning : Fields(user.root()).texts("warnings"))
    print_err(s.terminal, cat("warning: ", printable(warning, false), "\n"));
  co_return 0;
}

Task<Result<int>> list_users(Session& s) {
  return print_response(s, client::kOk, Method::get, "/v1/users");
}

Task<Result<int>> remove_user(Session& s) {
  constexpr std::size_t kListBytesMax = 500;
  const std::string& user = s.args.operand(0);
  // The list is read first, because the caller may be deleting its own login.
  const auto topics = co_await s.client.all_topics();
  constexpr client::Success kWithOrWithoutLinks{200, 204};
  NARAD_CO_TRY(co_await print_response(s, kWithOrWithoutLinks, Method::delete_, user_path(user)));
  if (!topics) co_return 0;
  std::vector<std::string> owned;
  for (const client::TopicInfo& t : topics.value()) {
    if (t.owner == user) owned.push_back(t.name);
  }
  if (owned.empty()) co_return 0;
  print_err(s.terminal, cat("note: only an admin can now change or delete the ",
                            counted(owned.size(), "topic"), " that ", user,
                            " created: ", shortened(joined(owned), kListBytesMax, "..."), "\n"));
  co_return 0;
}

Task<Result<int>> add_key(Session& s) {
  NARAD_CO_TRY(co_await print_response(s, client::kCreated, Method::post,
                                       user_path(s.args.operand(0), "/keys")));
  print_err(s.terminal, "note: store the secret now; it cannot be shown again\n");
  co_return 0;
}

Task<Result<int>> list_keys(Session& s) {
  return print_response(s, client::kOk, Method::get, user_path(s.args.operand(0), "/keys"));
}

Task<Result<int>> remove_key(Session& s) {
  const std::string key = cat("/keys/", http::encode_component(s.args.operand(1)));
  return print_response(s, client::kNoContent, Method::delete_, user_path(s.args.operand(0), key));
}

int key_add(const Arguments& a, Terminal& t) { return run_session(a, t, add_key); }
int key_ls(const Arguments& a, Terminal& t) { return run_session(a, t, list_keys); }
int key_rm(const Arguments& a, Terminal& t) { return run_session(a, t, remove_key); }
int user_add(const Arguments& a, Terminal& t) { return run_session(a, t, add_user); }
int user_grant(const Arguments& a, Terminal& t) { return run_session(a, t, grant); }
int user_passwd(const Arguments& a, Terminal& t) { return run_session(a, t, change_password); }
int user_ls(const Arguments& a, Terminal& t) { return run_session(a, t, list_users); }
int user_rm(const Arguments& a, Terminal& t) { return run_session(a, t, remove_user); }

CommandSpec passwd_command() {
  using enum FlagKind;
  return {.name = "passwd",
          .operands = "USERNAME",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Change the password of a user",
          .details =
              "Users can change their own password, and admins those of others. Your contexts for "
              "this cluster that hold the user's password get the new one.",
          .flags = {{"user-password", 0, text, "", "PASSWORD",
                     "the new password; on a terminal, the default is to ask for it"},
                    {"user-password-stdin", 0, boolean, "false", "",
                     "read the new password from a line of standard input"}},
          .connects = true,
          .run = user_passwd};
}

CommandSpec key_group() {
  CommandSpec group = {.name = "key", .summary = "Manage access keys for the SQS endpoint"};
  group.children = {
      {.name = "add",
       .operands = "USERNAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Make an access key, and print it",
       .details =
           "The key signs requests to the SQS endpoint, and has the grants of its user. Give "
           "access_key_id and secret_access_key to the SDK. The secret is shown only once.\n\n"
           "Users can manage their own keys, and admins those of others. A user has at most "
           "10.",
       .flags = {kOutput},
       .connects = true,
       .run = key_add},
      {.name = "ls",
       .operands = "USERNAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "List the access keys of a user, without their secrets",
       .flags = {kOutput},
       .connects = true,
       .run = key_ls},
      {.name = "rm",
       .operands = "USERNAME ACCESS_KEY_ID",
       .operands_min = 2,
       .operands_max = 2,
       .summary = "Revoke an access key",
       .details = "The command waits until every node refuses the key. A warning names any node "
                  "that did not confirm this within two seconds, and may still accept it.",
       .connects = true,
       .run = key_rm},
  };
  return group;
}

}  // namespace

CommandSpec user_group() {
  using enum FlagKind;
  FlagSpec grant = {
      "grant",
      0,
      list,
      "",
      "ACTION[:PATTERN,...]",
      "allow produce, consume, create, monitor or admin on the matching topics; can be repeated"};
  CommandSpec group = {.name = "user", .summary = "Manage users and their permissions"};
  group.children = {
      {.name = "add",
       .operands = "USERNAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Create a user",
       .details =
           "A grant allows one action on the topics that match its patterns. A pattern is a topic "
           "name, or a prefix followed by \"*\". The actions are:\n\n"
           "- produce: send messages.\n"
           "- consume: receive and ack messages.\n"
           "- create: create topics, and change or delete those that the user owns.\n"
           "- admin: everything. It takes no patterns, and only the built-in admin user can grant "
           "it.\n\n"
           "For example:\n\n"
           "  narad user add billing --user-password pw --grant 'produce:payments,refunds-*'",
       .flags = {{"user-password", 0, text, "", "PASSWORD",
                  "password of the new user; on a terminal, the default is to ask for it"},
                 {"user-password-stdin", 0, boolean, "false", "",
                  "read the password of the new user from a line of standard input"},
                 grant,
                 kOutput},
       .connects = true,
       .run = user_add},
      {.name = "grant",
       .operands = "USERNAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Replace the grants of a user",
       .details = "The grants that you give replace all existing ones. For the syntax, see narad "
                  "help user add. A warning names each dead-letter link that the user has made, "
                  "and that stops with these grants.",
       .flags = {grant, {"none", 0, boolean, "false", "", "remove all grants"}, kOutput},
       .connects = true,
       .run = user_grant},
      passwd_command(),
      key_group(),
      {.name = "ls", .summary = "List users", .flags = {kOutput}, .connects = true, .run = user_ls},
      {.name = "rm",
       .operands = "USERNAME",
       .operands_min = 1,
       .operands_max = 1,
       .summary = "Delete a user",
       .details = "The dead-letter links that the user has made pass to you, so that they keep "
                  "working. The command prints them.",
       .connects = true,
       .run = user_rm},
  };
  return group;
}

}  // namespace narad::cli
