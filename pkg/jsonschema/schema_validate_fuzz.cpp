// The first line of the input is a schema, and the rest is a document. Validation must be
// deterministic. A valid document must stay valid when the schema is wrapped in `allOf` (unless the
// schema refers to itself), and must be within the schema's top-level bounds. The schema is
// also compiled as a strict one, and compared with the document if that is a schema too.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "pkg/base/assert.h"
#include "pkg/jsonschema/schema.h"

namespace {

using narad::json::Kind;
using narad::json::Value;

// REQUIRES: `document` satisfies `schema`, which names no draft.
void check_bounds(Value schema, Value document) {
  if (!schema.is(Kind::object)) return;
  const auto bound = [&](std::string_view name) {
    const auto v = schema.find(name);
    return v && v->is(Kind::number) ? v->as_double() : std::nullopt;
  };
  const auto within = [&](std::string_view least, auto n, std::string_view most) {
    if (const auto b = bound(least)) NARAD_ASSERT(static_cast<double>(n) >= *b, least);
    if (const auto b = bound(most)) NARAD_ASSERT(static_cast<double>(n) <= *b, most);
  };
  if (document.is(Kind::number)) {
    const double n = document.as_double().value_or(0);
    within("minimum", n, "maximum");
    if (std::abs(n) >= 0x1p53) return;  // different integers may have the same float
    if (const auto b = bound("exclusiveMinimum")) NARAD_ASSERT(n > *b);
    if (const auto b = bound("exclusiveMaximum")) NARAD_ASSERT(n < *b);
  } else if (document.is(Kind::string)) {
    const auto begins_character = [](char c) { return (c & 0xC0) != 0x80; };
    within("minLength", std::ranges::count_if(document.as_string(), begins_character), "maxLength");
  } else if (document.is(Kind::object)) {
    within("minProperties", document.unique_size(), "maxProperties");
  } else if (document.is(Kind::array)) {
    within("minItems", document.size(), "maxItems");
    if (const auto v = schema.find("contains"); v && v->raw() == "true") {
      within("minContains", document.size(), "maxContains");
    }
  }
}

void check_strict(const std::string& schema_text, const std::string& document) {
  using namespace narad::jsonschema;
  const auto schema = Schema::compile(schema_text, Mode::strict);
  if (!schema) return;
  (void)schema.value().validate(document);
  NARAD_ASSERT(same_but_for_annotations(schema.value(), schema.value()));
  const auto next = Schema::compile(document, Mode::strict);
  if (!next) return;
  const auto declared = check_widening(schema.value(), next.value());
  if (!declared || !declared.value().empty()) return;
  for (const char* sample :
       {"null", "1.5", "2", "\"abc\"", "[1,\"a\"]", R"({"a":{"b":1},"b":"x"})"}) {
    if (schema.value().rejection(sample)) continue;
    const auto rejected = next.value().rejection(sample);
    NARAD_ASSERT(!rejected || rejected->reason == Reason::too_complex, sample);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad::jsonschema;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const std::size_t line = text.find('\n');
  if (line == std::string::npos) return 0;
  const std::string schema_text = text.substr(0, line);
  const std::string document = text.substr(line + 1);
  check_strict(schema_text, document);
  auto schema = Schema::compile(schema_text);
  if (!schema) return 0;
  const auto first = schema.value().validate(document);
  const auto second = schema.value().validate(document);
  if (first.has_value() != second.has_value()) std::abort();
  if (!first && first.error().text() != second.error().text()) std::abort();
  if (schema_text.find('$') != std::string::npos || schema_text.find("\\u") != std::string::npos) {
    return 0;
  }
  const auto parsed = parse_document(document);
  if (!parsed) return 0;
  if (first) check_bounds(parse_document(schema_text).value().root(), parsed.value().root());
  auto wrapped = Schema::compile("{\"allOf\":[" + schema_text + "]}");
  if (wrapped && wrapped.value().validate(document).has_value() != first.has_value()) std::abort();
  auto negated = Schema::compile("{\"not\":" + schema_text + "}");
  // Beyond the step limit both are violations.
  if (negated && first.has_value() && negated.value().validate(document).has_value()) std::abort();
  return 0;
}
