// Compiles arbitrary bytes as a schema. It must either be rejected with a message, or compile and
// then be applied to a few documents. A schema that compiles must respect the limits at its top
// level.
#include <cstdint>
#include <cstdlib>
#include <vector>

#include "pkg/base/assert.h"
#include "pkg/json/text.h"
#include "pkg/jsonschema/pattern.h"
#include "pkg/jsonschema/schema.h"
#include "pkg/jsonschema/uri.h"

namespace narad::jsonschema {
namespace {

using json::Kind;
using json::Value;

std::optional<Value> member(Value object, std::string_view name, Kind kind) {
  const auto found = object.is(Kind::object) ? object.find(name) : std::nullopt;
  return found && found->is(kind) ? found : std::nullopt;
}

// Within a document a read past the end of a string goes unnoticed; past a copy's it does not.
void check_strings_alone(Value root) {
  if (const auto v = member(root, "$ref", Kind::string)) {
    const std::string_view text = v->as_string();
    const std::vector<char> copy(text.begin(), text.end());
    (void)percent_decode({copy.data(), copy.size()});
  }
  if (const auto v = member(root, "pattern", Kind::string)) {
    const std::string_view text = v->as_string();
    if (text.find('{') != std::string_view::npos) return;  // counts are too slow to compile twice
    const std::vector<char> copy(text.begin(), text.end());
    if (!Pattern::compile({copy.data(), copy.size()})) return;
    NARAD_ASSERT(text.size() <= 16 << 10);
    if (text.starts_with("\\u")) NARAD_ASSERT(text.size() >= 6);
  }
}

// Follows references of the form "#/$defs/<digits>".
void check_chain(std::optional<Value> at, Value definitions) {
  constexpr std::string_view kPrefix = "#/$defs/";
  for (std::size_t length = 1; at; ++length) {
    NARAD_ASSERT(length <= 256);
    const auto reference = member(*at, "$ref", Kind::string);
    if (!reference || at->size() != 1 || !reference->as_string().starts_with(kPrefix)) return;
    const std::string_view name = reference->as_string().substr(kPrefix.size());
    if (name.find_first_not_of("0123456789") != std::string_view::npos) return;
    at = definitions.find(name);
  }
}

void check_limits(Value root) {
  NARAD_ASSERT(json::check(root.raw(), kDepthMax).has_value());
  if (member(root, "$schema", Kind::string)) return;  // other drafts have other keywords
  for (const char* name : {"type", "allOf", "anyOf", "oneOf"}) {
    if (const auto v = member(root, name, Kind::array)) NARAD_ASSERT(v->size() > 0, name);
  }
  if (const auto v = member(root, "multipleOf", Kind::number)) NARAD_ASSERT(v->as_double() > 0.0);
  if (const auto v = member(root, "minItems", Kind::number)) NARAD_ASSERT(v->as_double() >= 0.0);
  if (const auto v = member(root, "$defs", Kind::object); v && v->size() > 0) {
    check_chain(v->unique_member(0).value, *v);
    check_chain(v->unique_member(v->unique_size() - 1).value, *v);
  }
}

}  // namespace
}  // namespace narad::jsonschema

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad::jsonschema;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto parsed = parse_document(text);
  if (parsed) check_strings_alone(parsed.value().root());
  auto schema = Schema::compile(text);
  if (!schema) {
    if (schema.error().text().empty()) std::abort();
    return 0;
  }
  check_limits(parsed.value().root());
  for (const char* document : {"null", "1.5", "\"abc\"", "[1,\"a\",[],{}]",
                               R"({"a":{"b":[1,{"a":null}]},"b":"x","c":3})"}) {
    auto r = schema.value().validate(document);
    if (!r && r.error().text().empty()) std::abort();
  }
  if (!check_evolution(text, text)) std::abort();
  return 0;
}
