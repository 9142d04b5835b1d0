#pragma once
// Schema validates JSON documents against a JSON Schema of draft 2020-12 (the default), 2019-09
// or 7. It does no I/O.
//
// So that no constraint is silently ignored, compile() rejects:
//  - a `$schema` that names another draft;
//  - a keyword that belongs to another of the three drafts but not to the schema's own;
//  - a reference that does not resolve within the schema (nothing is ever fetched);
//  - a cycle of references that does not descend into the instance;
//  - a pattern that RE2 rejects or that cannot be matched in linear time.
//
// Keywords that no draft defines are annotations, as the standard specifies. Formats and content
// keywords are not asserted. Numbers are compared as 64-bit floats, and `multipleOf` is exact on
// their shortest decimal form.
//
// A Schema is immutable, cheap to copy, and safe to use from several threads at once.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/json/document.h"

namespace narad::jsonschema {

// The maximum nesting depth of schemas and of documents.
inline constexpr std::size_t kDepthMax = 128;
// The maximum number of subschema evaluations per document. A document that needs more is rejected.
inline constexpr std::uint64_t kStepsMax = 5'000'000;

struct Violation {
  std::string path;  // JSON pointer into the document; "" is the document itself
  std::string text;  // "expected an integer, got a string"
};
// Returns a text such as "at /a/0: expected an integer, got a string".
std::string to_string(const Violation& violation);

struct Compiled;

class Schema {
 public:
  // Returns invalid_argument, with the location of the problem, if the schema is not accepted.
  static Result<Schema> compile(std::string text);

  // Returns the first violation found, if any.
  std::optional<Violation> check(const json::Document& document) const;
  // Parses and checks a document. Returns invalid_argument if it is not JSON or violates the schema
  // ("schema violation at …").
  Result<void> validate(std::string document) const;

 private:
  explicit Schema(std::shared_ptr<const Compiled> compiled);
  std::shared_ptr<const Compiled> compiled_;
};

// Parses a document for check(). Returns invalid_argument unless it is one JSON value, nested at
// most kDepthMax deep, whose numbers all fit a 64-bit float.
Result<json::Document> parse_document(std::string text);

// Checks that `next` may replace `previous` as a topic's schema. Identical texts are always
// compatible. Otherwise these rules apply, to the top level only:
//  - Every old property is still present.
//  - If both schemas give a property a type, every old type is still listed.
//  - Every name that was required is still a property.
//  - No new name is required.
//
// Returns invalid_argument ("schema is not compatible …") if a rule is broken. REQUIRES: both
// schemas compile.
Result<void> check_evolution(std::string_view previous, std::string_view next);

}  // namespace narad::jsonschema
