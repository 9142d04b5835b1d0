#pragma once
// Schema validates JSON documents against a JSON Schema of draft 2020-12 (the default), 2019-09, 7,
// 6 or 4. It does no I/O.
//
// So that no constraint is silently ignored, compile() rejects:
//  - a `$schema` that names another draft;
//  - a keyword that belongs to another of these drafts but not to the schema's own;
//  - a reference that does not resolve within the schema (nothing is ever fetched);
//  - a cycle of references that does not descend into the instance;
//  - a pattern that is malformed or cannot be matched in linear time;
//  - a schema that takes too much time or memory to compile.
//
// Keywords that no draft defines are annotations, as the standard specifies, and so are the content
// keywords.
//
// A Schema is immutable, cheap to copy, and safe to use from several threads at once.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"
#include "pkg/json/document.h"
#include "pkg/jsonschema/budget.h"

namespace narad::jsonschema {

enum class Mode : std::uint8_t {
  // Formats are annotations. Numbers must fit a 64-bit float. Integers of up to 20 digits are
  // exact, and other numbers are rounded to a float.
  lenient,
  // Known formats are asserted, all numbers are exact, and the strict limits below apply. The
  // schema `false` is rejected.
  strict,
};

// The maximum nesting depth of lenient schemas and of their documents.
inline constexpr std::size_t kDepthMax = 128;
// The most steps (see Budget) for one document. A document that needs more is rejected.
inline constexpr std::uint64_t kStepsMax = 5'000'000;
// The most steps and memory for compiling a new schema.
inline constexpr std::uint64_t kCompileStepsMax = 300'000'000;
inline constexpr std::uint64_t kCompileBytesMax = 96 << 20;

inline constexpr std::size_t kStrictDepthMax = 256;  // of documents
inline constexpr std::int64_t kStrictExponentMax = 1000;
inline constexpr std::size_t kStrictSchemaDepthMax = 64;
inline constexpr std::size_t kStrictSchemaBytesMax = 256 << 10;
// The most paths by which one value may reach one subschema of a strict schema.
inline constexpr std::uint32_t kPathsMax = 64;

struct Violation {
  std::string path;          // JSON pointer into the document; "" is the document itself.
                             // The middle of a long pointer is left out.
  std::string text;          // "expected an integer, got a string"
  bool too_complex = false;  // a limit on work ended the validation
};
// Returns a text such as "at /a/0: expected an integer, got a string".
std::string to_string(const Violation& violation);

enum class Reason : std::uint8_t { malformed, depth, number, invalid, too_complex };
std::string_view to_string(Reason reason);

struct Rejection {
  Reason reason;
  Error error;
};

struct Compiled;

class Schema {
 public:
  // Returns invalid_argument, with the location of the problem, if the schema is not accepted.
  static Result<Schema> compile(std::string text, Mode mode = Mode::lenient);
  // The same within `budget`, instead of kCompileStepsMax and kCompileBytesMax.
  static Result<Schema> compile(std::string text, Mode mode, Budget& budget);
  // Compiles a schema that this release or an earlier one has accepted. No limit on its cost
  // applies, apart from `budget`.
  static Result<Schema> compile_accepted(std::string text, Mode mode, Budget& budget);

  // Returns the first violation found, if any. A document that cannot be judged within the limits
  // on work has a violation that is `too_complex`.
  std::optional<Violation> check(const json::Document& document) const;
  // Parses and checks a document. Returns invalid_argument if it is not JSON or violates the schema
  // ("schema violation at …").
  Result<void> validate(std::string document) const;
  // Like validate(), with the kind of failure.
  std::optional<Rejection> rejection(std::string document) const;
  // The same for one of several documents that share `budget`. If the budget is exhausted
  // afterwards, the rejection says nothing about the document.
  std::optional<Rejection> rejection(std::string document, Budget& budget) const;

  bool is_compiled_from(std::string_view text, Mode mode) const;
  // Returns an estimate of the memory that the schema holds, without RE2's caches of states.
  std::uint64_t memory_bytes() const;
  const Compiled& compiled() const { return *compiled_; }

 private:
  explicit Schema(std::shared_ptr<const Compiled> compiled);
  std::shared_ptr<const Compiled> compiled_;
};

// Parses a document for check(). Returns invalid_argument unless it is one JSON value within the
// mode's limits on depth and numbers.
Result<json::Document> parse_document(std::string text, Mode mode = Mode::lenient);

// Returns invalid_argument if the schema checks nothing although it has unknown keywords or unused
// definitions. Such a document was meant as something else, and the error says what it looks like.
Result<void> check_effect(const Schema& schema);

// Returns whether the two schemas are equal as JSON values apart from `title`, `description`,
// `examples`, `$comment`, `default`, `deprecated`, `readOnly` and `writeOnly`.
bool same_but_for_annotations(const Schema& a, const Schema& b);

// Checks that the lenient schema `next` may replace `previous`. Identical texts are always
// compatible. Otherwise these rules apply, to the top level only:
//  - Every old property is still present.
//  - If both schemas give a type to a property or to the document, every old type is still allowed.
//  - Every name that was required is still a property.
//  - No new name is required.
//
// Returns invalid_argument ("schema is not compatible …") if a rule is broken. REQUIRES: both
// schemas compile.
Result<void> check_evolution(std::string_view previous, std::string_view next);

// Checks, keyword by keyword and at every depth, that `next` accepts what `previous` accepts. There
// is one exception: `next` may declare a property that `previous` allowed without mentioning it.
// Returns the names of such properties. Returns invalid_argument ("schema is not compatible …"),
// with the keyword and its place, for a change that narrows or that cannot be judged.
Result<std::vector<std::string>> check_widening(const Schema& previous, const Schema& next);

}  // namespace narad::jsonschema
