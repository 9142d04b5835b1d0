#include "internal/frontend/api/users/user_json.h"

#include "internal/security/credentials.h"
#include "internal/security/password.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/decode.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

void write_user(json::Writer& w, const User& user, const std::vector<std::string>& warnings = {}) {
  w.begin_object().member("username", user.username);
  write_grants(w, user.grants);
  if (user.root) w.member("root", true);
  if (user.created_at.value() != 0) w.member("created_at_ms", user.created_at);
  if (user.updated_at.value() != 0) w.member("updated_at_ms", user.updated_at);
  if (!warnings.empty()) {
    w.key("warnings").begin_array();
    for (const std::string& warning : warnings) w.value(warning);
    w.end_array();
  }
  w.end_object();
}

// A grant as the client sent it. Its action is validated after the whole body has been decoded.
struct RawGrant {
  std::string action;
  std::vector<std::string> patterns;
};

void decode_grants(json::Decoder& d, std::vector<RawGrant>& out) {
  d.each("grants", [&out](json::Value item) -> Result<void> {
    json::Decoder one(item, cat("grants[", out.size(), "]"));
    RawGrant& grant = out.emplace_back();
    one.field("action", grant.action).field("patterns", grant.patterns);
    return one.finish();
  });
}

Result<std::vector<Grant>> to_grants(std::vector<RawGrant> raw) {
  std::vector<Grant> out;
  for (RawGrant& r : raw) {
    const auto action = parse_grant_action(r.action);
    if (!action) {
      return bad_input(cat("unknown action \"", shortened(r.action, 100, "..."),
                           "\": use produce, consume, create, monitor or admin"));
    }
    Grant grant{*action, std::move(r.patterns)};
    NARAD_TRY(validate_grant(grant));
    out.push_back(std::move(grant));
  }
  return out;
}

Result<void> check_password(std::string_view field, std::string_view password) {
  if (password.empty()) return bad_input(cat(field, " must not be empty"));
  if (password.size() > security::kPasswordBytesMax) {
    return bad_input(cat(field, " has ", password.size(), " bytes, and may have at most ",
                         security::kPasswordBytesMax));
  }
  if (!security::has_control(password)) return ok();
  return bad_input(
      cat(field, " must not contain control characters: HTTP Basic cannot carry them"));
}

}  // namespace

void write_grants(json::Writer& w, const std::vector<Grant>& grants) {
  if (grants.empty()) return;
  w.key("grants").begin_array();
  for (const Grant& grant : grants) {
    w.begin_object().member("action", to_string(grant.action));
    if (!grant.patterns.empty()) {
      w.key("patterns").begin_array();
      for (const std::string& pattern : grant.patterns) w.value(pattern);
      w.end_array();
    }
    w.end_object();
  }
  w.end_array();
}

std::string user_body(const User& user, const std::vector<std::string>& warnings) {
  json::Writer w;
  write_user(w, user, warnings);
  return w.take() + "\n";
}

std::string passed_links_body(const DeadLetterLinks& links) {
  json::Writer w;
  w.begin_object().key("dead_letter_links").begin_array();
  for (const auto& [source, target] : links)
    w.begin_object().member("topic", source).member("dead_letter_topic", target).end_object();
  w.end_array().end_object();
  return w.take() + "\n";
}

std::string user_list_body(const metastore::State& state) {
  json::Writer w;
  w.begin_array();
  state.users.for_each([&w](const metastore::UserPtr& user) { write_user(w, *user); });
  w.end_array();
  return w.take() + "\n";
}

Result<security::NewUser> parse_new_user(std::string body) {
  security::NewUser user;
  std::vector<RawGrant> grants;
  NARAD_TRY(auto document, json::parse_body(std::move(body)));
  json::Decoder d(document.root());
  d.field("username", user.username).field("password", user.password);
  decode_grants(d, grants);
  NARAD_TRY(d.finish());
  NARAD_TRY(validate_username(user.username));
  // Stored users may have these names, so validate_username() accepts them.
  if (user.username == "." || user.username == "..")
    return bad_input(R"(invalid username: a URL cannot name "." or "..", so choose another)");
  NARAD_TRY(check_password("password", user.password));
  NARAD_TRY(user.grants, to_grants(std::move(grants)));
  return user;
}

Result<std::vector<Grant>> parse_grants(std::string body) {
  std::vector<RawGrant> grants;
  NARAD_TRY(auto document, json::parse_body(std::move(body)));
  json::Decoder d(document.root());
  decode_grants(d, grants);
  NARAD_TRY(d.finish());
  const json::Value root = document.root();
  const auto list = root.is(json::Kind::object) ? root.find("grants") : std::nullopt;
  if (grants.empty() && (!list || !list->is(json::Kind::array)))
    return bad_input("grants must be a list: to remove all grants, give an empty one");
  return to_grants(std::move(grants));
}

Result<PasswordChange> parse_password_change(std::string body) {
  PasswordChange change;
  NARAD_TRY(auto document, json::parse_body(std::move(body)));
  json::Decoder d(document.root());
  d.field("new_password", change.new_password).field("current_password", change.current_password);
  NARAD_TRY(d.finish());
  NARAD_TRY(check_password("new_password", change.new_password));
  return change;
}

}  // namespace narad::api
