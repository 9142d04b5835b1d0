#pragma once
// Pattern is a regular expression that matches in linear time. It accepts RE2's syntax, plus the
// ECMA-262 forms that can be translated to it (\uXXXX, \u{…}, \cX, (?<name>…)). Look-around and
// back-references are rejected.
//
// RE2 falls back to a much slower matcher when a pattern's automaton outgrows its cache. compile()
// therefore tries the pattern on generated sample texts and rejects it if that happens. If a
// pattern passes this check but hits the slow matcher later, it is from then on matched only
// against texts that are short enough for that matcher.
//
// Thread-safe. pattern.cpp is the only file that includes RE2.
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::jsonschema {

class Pattern {
 public:
  static Result<Pattern> compile(std::string_view text);
  Pattern(Pattern&&) noexcept;
  ~Pattern();

  // Returns whether the pattern matches anywhere in the UTF-8 `text`, or nullopt if matching would
  // take too long.
  std::optional<bool> found_in(std::string_view text) const;
  // Returns the most memory that the pattern may use, so that callers can limit the total.
  std::size_t memory() const;

 private:
  struct Impl;
  explicit Pattern(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::jsonschema
