#include "internal/frontend/api/browser_guard.h"

#include <algorithm>

#include "pkg/base/shorten.h"
#include "pkg/base/url.h"
#include "pkg/http/ascii.h"

namespace narad::api {
namespace {

using http::equal_ignoring_case;

constexpr std::size_t kShownBytesMax = 200;

std::string_view without_suffix(std::string_view text, std::string_view suffix) {
  return text.ends_with(suffix) ? text.substr(0, text.size() - suffix.size()) : text;
}

std::string_view default_port(std::string_view origin) {
  return equal_ignoring_case(origin.substr(0, 6), "https:") ? ":443" : ":80";
}

// Browsers leave the scheme's default port out of an origin.
std::string_view normal_form(std::string_view origin) {
  return without_suffix(origin, default_port(origin));
}

bool has_host(std::string_view origin, std::string_view host) {
  const Url url = split_url(origin);
  if (!url.is_origin()) return false;  // "null": a sandboxed page or a local file
  return equal_ignoring_case(without_suffix(url.authority.value_or(""), default_port(origin)),
                             without_suffix(host, default_port(origin)));
}

bool is_local_or_literal(std::string_view host) {
  if (host.starts_with('[')) return true;
  const std::string_view name = without_suffix(host.substr(0, host.find(':')), ".");
  if (name.find_first_not_of("0123456789.") == name.npos) return true;
  return equal_ignoring_case(name.substr(name.rfind('.') + 1), "localhost");
}

}  // namespace

std::optional<std::string> check_origin(const http::Headers& headers, const Options& options) {
  const auto site = headers.get("Sec-Fetch-Site");
  const auto origin = headers.get("Origin");
  const bool own = site ? *site == "same-origin" || *site == "none"
                        : !origin || has_host(*origin, headers.get("Host").value_or(""));
  if (own) return std::nullopt;
  const auto is_origin = [&](const std::string& trusted) {
    return equal_ignoring_case(normal_form(trusted), normal_form(*origin));
  };
  if (origin && std::ranges::any_of(options.trusted_origins, is_origin)) return std::nullopt;
  return cat("a browser sent this request for a page of another origin",
             origin ? cat(" (", shortened(*origin, kShownBytesMax), ")") : "",
             "; to allow that origin, add it to http.trusted_origins");
}

std::optional<std::string> check_host(const http::Headers& headers, const Options& options) {
  const std::string_view host = headers.get("Host").value_or("");
  const auto names_it = [&](const std::string& trusted) { return has_host(trusted, host); };
  if (is_local_or_literal(host) || std::ranges::any_of(options.trusted_origins, names_it)) {
    return std::nullopt;
  }
  return cat("a development broker accepts requests only for localhost or an IP address, not for ",
             shortened(host, kShownBytesMax),
             "; to allow that name, add its origin to http.trusted_origins");
}

}  // namespace narad::api
