#include "pkg/objstore/sigv4.h"

#include <algorithm>
#include <map>

#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/http/query.h"

namespace narad::objstore::sigv4 {
namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";

// Removes the blanks at both ends, and replaces each other run of them with one space.
std::string squeezed(std::string_view value) {
  std::string out;
  for (const char c : value) {
    if (c != ' ' && c != '\t') {
      out += c;
    } else if (!out.empty() && out.back() != ' ') {
      out += ' ';
    }
  }
  if (out.ends_with(' ')) out.pop_back();
  return out;
}

std::map<std::string, std::string> canonical_headers(const Pairs& headers) {
  std::map<std::string, std::string> out;
  for (const auto& [name, value] : headers) {
    std::string lower = name;
    std::ranges::transform(lower, lower.begin(), http::to_lower);
    const auto [at, first] = out.try_emplace(std::move(lower));
    at->second += cat(first ? "" : ",", squeezed(value));
  }
  return out;
}

std::string names_of(const std::map<std::string, std::string>& headers) {
  std::string names;
  for (const auto& [name, value] : headers) names += cat(names.empty() ? "" : ";", name);
  return names;
}

std::string_view date_of(const Scope& scope) {
  return std::string_view(scope.timestamp).substr(0, 8);
}

}  // namespace

std::string format_timestamp(UnixMillis at) {
  std::string text = format_rfc3339(at);
  text.resize(std::min(text.find('.'), text.size()));
  std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
  return text + 'Z';
}

std::string encode_path(std::string_view path) {
  std::string out;
  for (;;) {
    const std::size_t slash = path.find('/');
    out += http::encode_component(path.substr(0, slash));
    if (slash == std::string_view::npos) return out;
    out += '/';
    path.remove_prefix(slash + 1);
  }
}

std::string canonical_query(const Pairs& query) {
  Pairs encoded;
  for (const auto& [name, value] : query) {
    encoded.emplace_back(http::encode_component(name), http::encode_component(value));
  }
  std::sort(encoded.begin(), encoded.end());
  std::string out;
  for (const auto& [name, value] : encoded) out += cat(out.empty() ? "" : "&", name, '=', value);
  return out;
}

std::string canonical_request(const Request& request) {
  const auto headers = canonical_headers(request.headers);
  std::string out =
      cat(request.method, '\n', request.path, '\n', canonical_query(request.query), '\n');
  for (const auto& [name, value] : headers) out += cat(name, ':', value, '\n');
  return cat(out, '\n', names_of(headers), '\n', request.payload_hash);
}

std::string credential_scope(const Scope& scope) {
  return cat(date_of(scope), '/', scope.region, '/', scope.service, "/aws4_request");
}

Sha256 signing_key(std::string_view secret_access_key, const Scope& scope) {
  Sha256 key = hmac_sha256(as_bytes(cat("AWS4", secret_access_key)), date_of(scope));
  for (const std::string_view part :
       std::initializer_list<std::string_view>{scope.region, scope.service, "aws4_request"}) {
    key = hmac_sha256(std::as_bytes(std::span(key)), part);
  }
  return key;
}

Sha256 signature(const Request& request, const Scope& scope, const Sha256& key) {
  const Sha256 digest = sha256(as_bytes(canonical_request(request)));
  return hmac_sha256(
      std::as_bytes(std::span(key)),
      cat(kAlgorithm, '\n', scope.timestamp, '\n', credential_scope(scope), '\n', to_hex(digest)));
}

std::string authorization(const Request& request, const Scope& scope,
                          const Credentials& credentials) {
  const Sha256 key = signing_key(credentials.secret_access_key, scope);
  return cat(kAlgorithm, " Credential=", credentials.access_key_id, '/', credential_scope(scope),
             ", SignedHeaders=", names_of(canonical_headers(request.headers)),
             ", Signature=", to_hex(signature(request, scope, key)));
}

}  // namespace narad::objstore::sigv4
