#pragma once
// Splits a URL or a relative reference at the delimiters of RFC 3986. It checks and decodes
// nothing, so each caller decides what it accepts. Pure.
//
// Boost.URL 1.81, the version in Debian 12, cannot do this job: it takes 10.0.0.1 for the host of
// http://10.0.0.1.example:7942, and it refuses the letters beyond ASCII that schemas may have in
// $ref.
#include <optional>
#include <string_view>

namespace narad {

// The parts of scheme://login@host:port/path?query#fragment, as views of the text.
struct Url {
  std::string_view scheme;                    // empty in a relative reference
  std::optional<std::string_view> authority;  // login@host:port
  bool has_login = false;
  std::string_view host;  // an IPv6 address has no brackets
  std::optional<std::string_view> port;
  std::string_view rest;  // the path, the query and the fragment, with their delimiters
  std::string_view path;
  std::optional<std::string_view> query;
  std::optional<std::string_view> fragment;

  // Returns whether the URL has only a scheme, a host and perhaps a port.
  bool is_origin() const { return !scheme.empty() && !has_login && !host.empty() && rest.empty(); }
};

Url split_url(std::string_view text);

}  // namespace narad
