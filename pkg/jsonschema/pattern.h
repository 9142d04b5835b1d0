#pragma once
// Pattern is a regular expression that matches in linear time. It accepts RE2's syntax, plus the
// ECMA-262 forms that can be translated to it (\uXXXX, \u{…}, \cX, (?<name>…), \p{Letter},
// \p{Script=Greek}). Patterns with look-aheads or with many repetitions of a Unicode class are
// matched by Automaton instead of RE2. Look-behinds and back-references are rejected.
//
// RE2 falls back to a much slower matcher when a pattern's automaton outgrows its cache. compile()
// therefore tries the pattern on generated sample texts and rejects it if that happens. If a
// pattern passes this check but hits the slow matcher later, it is from then on matched only
// against texts that are short enough for that matcher.
//
// Thread-safe. pattern.cpp is the only file that includes RE2.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::jsonschema {

class Automaton;

class Pattern {
 public:
  static Result<Pattern> compile(std::string_view text);
  Pattern(Pattern&&) noexcept;
  ~Pattern();

  // Returns whether the pattern matches anywhere in the UTF-8 `text`, or nullopt if matching would
  // take too long.
  std::optional<bool> found_in(std::string_view text) const;
  // The same, and adds to `work` what Automaton spends; RE2's time is not counted.
  std::optional<bool> found_in(std::string_view text, std::uint64_t& work) const;
  // Whether the pattern needs Automaton or a name of a Unicode class that RE2 does not know.
  bool is_extended() const;
  // Returns the most memory that the pattern may use, so that callers can limit the total.
  std::size_t memory() const;

 private:
  struct Impl;
  Pattern();
  // `text` is the pattern as written, and `spelled` its translation.
  Result<void> compile_re2(std::string_view text, const std::string& spelled);
  Result<void> compile_automaton(std::string_view text, const std::string& spelled);

  // Exactly one of the two is set.
  std::unique_ptr<Impl> impl_;
  std::unique_ptr<Automaton> automaton_;
  std::size_t memory_ = 0;
  bool extended_ = false;
};

}  // namespace narad::jsonschema
