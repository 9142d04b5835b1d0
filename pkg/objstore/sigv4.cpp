#include "pkg/objstore/sigv4.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/http/query.h"

namespace narad::objstore::sigv4 {
namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";

// Leaves out the blanks at both ends, and replaces each other run of them with one space.
void append_squeezed(std::string& out, std::string_view value) {
  const auto is_blank = [](char c) { return c == ' ' || c == '\t'; };
  const auto first = std::ranges::find_if_not(value, is_blank);
  for (auto word = first; word != value.end();) {
    const auto end = std::find_if(word, value.end(), is_blank);
    if (word != first) out += ' ';
    out.append(word, end);
    word = std::find_if_not(end, value.end(), is_blank);
  }
}

// Appends a line for each name, with the values in their order. Returns the list of the names.
std::string append_canonical_headers(std::string& out, const Pairs& headers) {
  std::vector<const Pairs::value_type*> sorted;
  sorted.reserve(headers.size());
  for (const auto& header : headers) sorted.push_back(&header);
  std::ranges::sort(sorted, [](const auto* a, const auto* b) {
    if (http::equal_ignoring_case(a->first, b->first)) return a < b;
    return std::ranges::lexicographical_compare(a->first, b->first, {}, to_lower, to_lower);
  });
  std::string names;
  names.reserve(128);
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    const auto& [name, value] = *sorted[i];
    if (i > 0 && http::equal_ignoring_case(name, sorted[i - 1]->first)) {
      out.back() = ',';
    } else {
      if (i > 0) names += ';';
      std::ranges::transform(name, std::back_inserter(names), to_lower);
      out.append(names, names.size() - name.size()) += ':';
    }
    append_squeezed(out, value);
    out += '\n';
  }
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
  std::string out =
      cat(request.method, '\n', request.path, '\n', canonical_query(request.query), '\n');
  out.reserve(512);
  const std::string names = append_canonical_headers(out, request.headers);
  out.append("\n").append(names).append("\n").append(request.payload_hash);
  return out;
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
  std::string lines;
  return cat(kAlgorithm, " Credential=", credentials.access_key_id, '/', credential_scope(scope),
             ", SignedHeaders=", append_canonical_headers(lines, request.headers),
             ", Signature=", to_hex(signature(request, scope, key)));
}

}  // namespace narad::objstore::sigv4
