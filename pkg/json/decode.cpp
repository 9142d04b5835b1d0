#include "pkg/json/decode.h"

#include "pkg/base/text.h"
#include "pkg/json/text.h"

namespace narad::json {
namespace {

constexpr std::string_view kPrefix = "invalid json: ";

constexpr Dialect kRequestBody{.like_go = true,
                               .skips_null = true,
                               .int64_only = true,
                               .refuses_unknown = true,
                               .prefix = kPrefix,
                               .not_object = "{where}expected an object, got {found}",
                               .wrong_kind = "field {field}: expected {wanted}, got {found}",
                               .not_integer = "field {field}: expected an integer, got {value}",
                               .out_of_range = "field {field}: {value} is out of range"};

}  // namespace

Result<Document> parse_body(std::string text) { return parse_body(std::move(text), kBodyDepthMax); }

Result<Document> parse_body(std::string text, std::size_t depth_max) {
  if (text.find_first_not_of(" \t\r\n") == std::string::npos) {
    return Error(Errc::invalid_argument, cat(kPrefix, "the body is empty"));
  }
  auto document = Document::parse(std::move(text), depth_max);
  if (!document) {
    return Error(document.error().code(), cat(kPrefix, document.error().text()));
  }
  return document;
}

Decoder::Decoder(Value object, std::string where)
    : Fields(object, kRequestBody, std::move(where)) {}

}  // namespace narad::json
