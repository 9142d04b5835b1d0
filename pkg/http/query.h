#pragma once
// Parsing of query strings, and percent-encoding.
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"

namespace narad::http {

// A view of a raw query string ("key=a%20b&partition=3"), which must outlive it. Pairs are split at
// '&', and names from values at the first '='. '+' decodes to a space and %XX to a byte. Names are
// compared after decoding; a name with an invalid escape matches nothing.
class Query {
 public:
  explicit Query(std::string_view raw) : raw_(raw) {}

  // Returns the decoded value of the first pair with that name, or nullopt if there is none.
  // Returns invalid_argument if the value has an invalid escape.
  Result<std::optional<std::string>> get(std::string_view name) const;
  // Returns the first value that decodes, or nullopt. For routes that ignore invalid escapes.
  std::optional<std::string> first(std::string_view name) const;
  std::size_t count(std::string_view name) const;
  // Returns the decoded names of all pairs. A name with an invalid escape is returned undecoded.
  std::vector<std::string> names() const;
  // Returns whether any name has an invalid escape.
  bool has_bad_name() const;
  std::string_view raw() const { return raw_; }

 private:
  std::string_view raw_;
};

// Decode %XX, or return nullopt for an invalid escape. Only decode_query() turns '+' into a space.
std::optional<std::string> decode_path(std::string_view text);
std::optional<std::string> decode_query(std::string_view text);
// Percent-encodes everything except letters, digits and "-._~", for use in a path segment or query.
// The dots of "." and ".." are encoded too, because those segments would lead to another path.
std::string encode_component(std::string_view text);

}  // namespace narad::http
