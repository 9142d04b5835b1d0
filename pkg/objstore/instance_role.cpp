#include "pkg/objstore/instance_role.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/http/client.h"
#include "pkg/json/fields.h"

namespace narad::objstore {
namespace {

constexpr std::string_view kRolesPath = "/latest/meta-data/iam/security-credentials/";

Error metadata_error(std::string_view why) {
  return {Errc::unavailable, cat("the instance metadata service gave no credentials (", why,
                                 "); check that the machine has a role, and that its hop limit "
                                 "lets a container reach the service")};
}

Task<Result<std::string>> ask_metadata(Env& env, http::Client& client, HostAndPort service,
                                       http::ClientRequest request) {
  const std::string path = request.target;
  Endpoint to{service.host, service.port};
  auto response = co_await client.request(std::move(to), std::move(request),
                                          Deadline::after(env, std::chrono::seconds(2)));
  if (!response) co_return metadata_error(response.error().text());
  if (response.value().status != 200)
    co_return metadata_error(cat("HTTP ", response.value().status, " for ", path));
  co_return std::move(response.value().body);
}

http::ClientRequest with_token(std::string target, std::string_view token) {
  http::ClientRequest request(http::Method::get, std::move(target));
  request.headers.add("X-aws-ec2-metadata-token", token);
  return request;
}

bool is_word(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c < 0x7f; });
}

Result<Credentials> parse_role(std::string body) {
  const auto document = json::Document::parse(std::move(body), 4);
  if (!document) return metadata_error("the response is not JSON");
  const auto member = [&](std::string_view name) {
    return std::string(json::get<std::string_view>(document.value().root(), name).value_or(""));
  };
  const Credentials credentials{member("AccessKeyId"), member("SecretAccessKey"), member("Token")};
  if (!check_credentials(credentials)) return metadata_error("the response has no valid keys");
  return credentials;
}

}  // namespace

Task<Result<Credentials>> fetch_instance_role(Env& env, HostAndPort service) {
  http::Client client(env, {.body_bytes_max = 64 << 10});
  http::ClientRequest open(http::Method::put, "/latest/api/token");
  open.headers.add("X-aws-ec2-metadata-token-ttl-seconds", "60");
  NARAD_CO_TRY(const std::string token,
               co_await ask_metadata(env, client, service, std::move(open)));
  if (!is_word(token)) co_return metadata_error("its token is not valid");
  http::ClientRequest roles = with_token(std::string(kRolesPath), token);
  NARAD_CO_TRY(std::string role, co_await ask_metadata(env, client, service, std::move(roles)));
  role = role.substr(0, role.find_first_of("\r\n"));
  if (!is_word(role)) co_return metadata_error("it names no role");
  http::ClientRequest keys = with_token(cat(kRolesPath, role), token);
  NARAD_CO_TRY(std::string body, co_await ask_metadata(env, client, service, std::move(keys)));
  co_return parse_role(std::move(body));
}

}  // namespace narad::objstore
