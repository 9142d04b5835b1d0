#pragma once
// Automaton matches the two kinds of regular expression that RE2 cannot: those with look-aheads,
// and those that repeat a Unicode class so often that RE2's byte-level program becomes too large.
//
// It simulates a Thompson NFA over code points, from the end of the text to its start. One such
// pass finds every position at which an expression matches. Each look-ahead gets a pass of its own,
// whose result the enclosing expression looks up. The time is therefore proportional to the length
// of the text times the size of the pattern, with no backtracking.
//
// Immutable and thread-safe. Internal to this directory.
#include <bitset>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"

namespace narad::jsonschema {

class Automaton {
 public:
  // Tests one UTF-8 character.
  using CharacterTest = std::function<bool(std::string_view)>;
  // Compiles an expression that matches one character, such as `[a-z]`, `\p{L}` or `.`.
  using ClassCompiler = std::function<Result<CharacterTest>(std::string_view)>;

  // Compiles a pattern in RE2's syntax, without flags and with `(?=…)` and `(?!…)`. Returns
  // invalid_argument if it is malformed or too large.
  static Result<Automaton> compile(std::string_view pattern, const ClassCompiler& compile_class);

  // Returns whether the pattern matches anywhere in the UTF-8 `text`. Adds the number of states
  // visited to `work`, and returns nullopt once that exceeds `work_max`.
  std::optional<bool> found_in(std::string_view text, std::uint64_t& work,
                               std::uint64_t work_max) const;
  std::size_t states() const { return states_.size(); }

 private:
  class Builder;
  class Search;

  enum class Kind : std::uint8_t {
    character,
    split,
    text_start,
    text_end,
    word_boundary,
    look_ahead,
    accept
  };
  struct State {
    Kind kind = Kind::accept;
    bool negated = false;  // word_boundary, look_ahead
    std::uint32_t next = 0;
    std::uint32_t other = 0;  // split: a state; character: a class; look_ahead: an expression
  };
  struct Class {
    std::bitset<128> ascii;
    CharacterTest test;
  };

  std::vector<State> states_;
  std::vector<Class> classes_;
  // The first state of each expression. A look-ahead comes before the expression that contains it,
  // so the whole pattern is last.
  std::vector<std::uint32_t> expressions_;
};

}  // namespace narad::jsonschema
