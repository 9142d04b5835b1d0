#pragma once
// Pattern is a regular expression that matches in linear time. It accepts RE2's syntax, plus the
// ECMA-262 forms that can be translated to it (\uXXXX, \u{…}, \cX, (?<name>…), \p{Letter},
// \p{Script=Greek}). Patterns with look-aheads or with many repetitions of a Unicode class are
// matched by Automaton instead of RE2. Look-behinds and back-references are rejected.
//
// RE2 falls back to a much slower matcher when a pattern's automaton outgrows its cache. compile()
// therefore tries the pattern on generated sample texts and rejects it if that happens. If a
// pattern passes this check but needs the slow matcher later, the search is charged for that, and
// is abandoned if the text is too long. The cache is shared by all searches, so the charge for such
// a pattern is the only one that depends on earlier texts.
//
// Thread-safe. pattern.cpp is the only file that includes RE2.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/jsonschema/budget.h"

namespace narad::jsonschema {

class Automaton;

class Pattern {
 public:
  static Result<Pattern> compile(std::string_view text);
  static Result<Pattern> compile(std::string_view text, Budget& budget);
  Pattern(Pattern&&) noexcept;
  ~Pattern();

  // Returns whether the pattern matches anywhere in the UTF-8 `text`, or nullopt if matching would
  // take too long.
  std::optional<bool> found_in(std::string_view text) const;
  // The same, and also returns nullopt if `budget` runs out.
  std::optional<bool> found_in(std::string_view text, Budget& budget) const;
  // Always answers. Only for patterns that do not come from a client.
  bool found_without_limit(std::string_view text) const;
  // Returns the most memory that the pattern may use, so that callers can limit the total.
  std::size_t memory() const;

 private:
  struct Impl;
  Pattern();
  // `text` is the pattern as written, and `spelled` its translation.
  Result<void> compile_re2(std::string_view text, const std::string& spelled, Budget& budget);
  Result<void> compile_automaton(std::string_view text, const std::string& spelled, Budget& budget);

  // Exactly one of the two is set.
  std::unique_ptr<Impl> impl_;
  std::unique_ptr<Automaton> automaton_;
  std::size_t memory_ = 0;
};

}  // namespace narad::jsonschema
