#pragma once
// Parsing, resolution and decoding of URI references (RFC 3986), as far as JSON Schema needs them.
#include <optional>
#include <string>
#include <string_view>

namespace narad::jsonschema {

struct Uri {
  std::optional<std::string> scheme;
  std::optional<std::string> authority;
  std::string path;
  std::optional<std::string> query;
  std::optional<std::string> fragment;  // as written, not decoded

  // Returns nullopt if `text` contains a character that is not allowed in a URI reference.
  static std::optional<Uri> parse(std::string_view text);
  // Resolves `reference` against this URI (RFC 3986, section 5.2.2), keeping the reference's
  // fragment.
  Uri resolve(const Uri& reference) const;
  // Returns the URI without its fragment, which identifies a schema resource.
  std::string resource() const;
  bool only_fragment() const { return !scheme && !authority && path.empty() && !query; }
};

// Decodes %XX escapes. Returns nullopt if one is malformed.
std::optional<std::string> percent_decode(std::string_view text);

}  // namespace narad::jsonschema
