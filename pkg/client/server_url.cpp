#include "pkg/client/server_url.h"

#include "pkg/base/text.h"
#include "pkg/base/url.h"

namespace narad::client {
namespace {

Error bad(std::string_view text, std::string_view why) {
  return {Errc::invalid_argument, cat("server ", std::string(text), ": ", std::string(why))};
}

}  // namespace

Result<ServerUrl> parse_server_url(std::string_view text) {
  const std::string full = cat(text.find("://") == text.npos ? "http://" : "", text);
  const Url url = split_url(full);
  const bool tls = url.scheme == "https";
  if (!tls && url.scheme != "http") return bad(text, "the scheme must be http or https");
  if (url.has_login || url.rest != url.path || text.find(' ') != text.npos)
    return bad(text, "expected http://host:port, without a login, a query or spaces");
  if (url.host.empty()) return bad(text, "the host is missing");
  const std::string_view default_port = tls ? ":443" : ":80";
  auto endpoint = parse_endpoint(cat(url.authority.value_or(""), url.port ? "" : default_port));
  if (!endpoint) return bad(text, endpoint.error().text());
  std::string base(url.path);
  while (base.ends_with('/')) base.pop_back();
  return ServerUrl{endpoint.value(), std::move(base), tls};
}

}  // namespace narad::client
