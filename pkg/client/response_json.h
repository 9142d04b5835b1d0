#pragma once
// What this directory's decoders of JSON responses share. It is not part of the client's interface.
// Pure.
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/text.h"
#include "pkg/client/types.h"
#include "pkg/json/fields.h"

namespace narad::client {

inline constexpr std::size_t kAnswerDepthMax = 1'100;  // a payload may nest 1,000 deep

// Every field is optional, so that the client works with the previous release and with later ones.
inline constexpr json::Dialect kResponse{.skips_null = true,
                                         .int64_only = true,
                                         .code = Errc::data_loss,
                                         .prefix = "the server's response is malformed: ",
                                         .not_object = "expected an object",
                                         .wrong_kind = "{name} is {found}",
                                         .not_integer = "{name} is no integer"};

inline Error malformed(std::string_view what) {
  return {kResponse.code, cat(kResponse.prefix, what)};
}

inline Result<json::Document> parse_response(std::string text) {
  auto document = json::Document::parse(std::move(text), kAnswerDepthMax);
  if (!document) return malformed(document.error().text());
  return std::move(document).value();
}

// Reads the array `name` as the last field of `r`, and returns the first error of both.
template <class T>
Result<std::vector<T>> read_list(json::Fields& r, std::string_view name,
                                 Result<T> (*read)(json::Value)) {
  std::vector<T> out;
  r.each(name, [&](json::Value value) -> Result<void> {
    NARAD_TRY(out.emplace_back(), read(value));
    return ok();
  });
  NARAD_TRY(r.finish());
  return out;
}

inline void read_names(json::Fields& r, std::string_view name, std::vector<std::string>& out) {
  r.each(name, SIZE_MAX, [&](json::Value item) {
    if (item.is(json::Kind::string)) out.emplace_back(item.as_string());
  });
}

Result<Received> read_received(json::Value value);

}  // namespace narad::client
