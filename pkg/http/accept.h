#pragma once
// Parses Accept, Accept-Encoding and similar content negotiation headers (RFC 9110, sections 12.4
// and 12.5).
#include <optional>
#include <string_view>

namespace narad::http {

class Headers;

// Returns the quality, from 0 to 1000, that the `header` fields give to `name` (a lower-case media
// type or coding), or nullopt if they do not list it. Wildcards are ignored. 0 means "not
// acceptable". A malformed quality counts as 1000, and if `name` is listed several times, the
// highest quality wins.
std::optional<int> accept_quality(const Headers& headers, std::string_view header,
                                  std::string_view name);

}  // namespace narad::http
