#include "pkg/jsonschema/automaton.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <string>
#include <utility>

#include "pkg/base/text.h"
#include "pkg/base/utf8.h"

namespace narad::jsonschema {
namespace {

constexpr std::size_t kGroupDepthMax = 64;
constexpr std::uint32_t kRepeatMax = 1000;  // as in RE2
constexpr std::uint32_t kUnbounded = ~std::uint32_t{0};
constexpr std::size_t kSyntaxNodesMax = 50'000;  // syntax nodes, after repetitions are written out
constexpr std::size_t kClassesMax = 256;
constexpr std::size_t kLookAheadsMax = 32;
// The work that is counted for testing a character outside ASCII.
constexpr std::uint64_t kClassTestWork = 16;

bool is_word(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return c == '_' || (byte < 128 && std::isalnum(byte) != 0);
}

}  // namespace

// Parses a pattern into a syntax tree, and turns the tree into states. Both steps recurse, at most
// a few calls for each level of groups.
class Automaton::Builder {
 public:
  Builder(std::string_view pattern, const ClassCompiler& compile_class)
      : rest_(pattern), compile_class_(compile_class) {}

  Result<Automaton> run() {
    NARAD_TRY(const Syntax tree, alternatives(0));
    if (!rest_.empty()) return bad_input("unexpected )");
    add_expression(tree);
    if (size_ > kSyntaxNodesMax) return bad_input("its repetitions are too large");
    return std::move(out_);
  }

 private:
  struct Syntax {
    enum class Form : std::uint8_t { state, sequence, choice, repetition };
    Form form = Form::sequence;
    State state{};
    std::vector<Syntax> parts{};
    std::uint32_t least = 0;
    std::uint32_t most = 0;
  };
  using Form = Syntax::Form;

  static Syntax single(Kind kind, bool negated = false, std::uint32_t other = 0) {
    return {Form::state, {kind, negated, 0, other}};
  }

  bool skip(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }

  Result<Syntax> alternatives(std::size_t depth) {
    if (depth > kGroupDepthMax) return bad_input("its groups are nested too deep");
    Syntax choice{Form::choice};
    do {
      Syntax sequence;
      while (!rest_.empty() && rest_[0] != '|' && rest_[0] != ')') {
        if (repetition()) return bad_input("a repetition has nothing to repeat");
        NARAD_TRY(Syntax part, atom(depth));
        if (auto repeated = repetition()) {
          const bool bounded = repeated->most != kUnbounded;
          if (repeated->least > repeated->most ||
              (bounded ? repeated->most : repeated->least) > kRepeatMax) {
            return bad_input(cat("a repetition count is out of order or above ", kRepeatMax));
          }
          skip("?");  // a lazy repetition matches the same texts
          repeated->parts.push_back(std::move(part));
          part = std::move(*repeated);
        }
        sequence.parts.push_back(std::move(part));
      }
      choice.parts.push_back(std::move(sequence));
    } while (skip("|"));
    return choice;
  }

  // Consumes a repetition operator, if there is one. Any other `{` is a literal.
  std::optional<Syntax> repetition() {
    const auto counts = [](std::uint32_t least, std::uint32_t most) {
      return Syntax{Form::repetition, {}, {}, least, most};
    };
    if (skip("*")) return counts(0, kUnbounded);
    if (skip("+")) return counts(1, kUnbounded);
    if (skip("?")) return counts(0, 1);
    if (!rest_.starts_with('{')) return std::nullopt;
    const std::size_t close = rest_.find_first_not_of("0123456789,", 1);
    if (close == std::string_view::npos || rest_[close] != '}') return std::nullopt;
    const std::string_view inside = rest_.substr(1, close - 1);
    const std::size_t comma = inside.find(',');
    const auto least = parse_number<std::uint32_t>(inside.substr(0, comma));
    auto most = least;
    if (comma != std::string_view::npos) {
      const std::string_view text = inside.substr(comma + 1);
      most = text.empty() ? std::optional(kUnbounded) : parse_number<std::uint32_t>(text);
    }
    if (!least || !most) return std::nullopt;
    rest_.remove_prefix(close + 1);
    return counts(*least, *most);
  }

  Result<Syntax> atom(std::size_t depth) {
    if (skip("(")) return group(depth);
    if (skip("^") || skip("\\A")) return single(Kind::text_start);
    if (skip("$") || skip("\\z")) return single(Kind::text_end);
    if (skip("\\b")) return single(Kind::word_boundary);
    if (skip("\\B")) return single(Kind::word_boundary, true);
    if (skip("\\Q") || skip("\\C")) return bad_input("\\Q and \\C are not supported here");
    const std::size_t size = rest_[0] == '[' ? bracket_size() : character_size(0);
    const std::string_view text = rest_.substr(0, size);
    rest_.remove_prefix(text.size());
    NARAD_TRY(const std::uint32_t index, class_for(text));
    return single(Kind::character, false, index);
  }

  Result<Syntax> group(std::size_t depth) {
    const bool negated = skip("?!");
    const bool look_ahead = negated || skip("?=");
    if (!look_ahead && skip("?P<")) {
      const std::size_t close = rest_.find('>');
      if (close == std::string_view::npos) return bad_input("missing > after a group's name");
      rest_.remove_prefix(close + 1);
    } else if (!look_ahead && !skip("?:") && rest_.starts_with('?')) {
      return bad_input("look-behinds and flags are not supported here");
    }
    NARAD_TRY(Syntax inner, alternatives(depth + 1));
    if (!skip(")")) return bad_input("missing )");
    if (!look_ahead) return inner;
    if (out_.expressions_.size() == kLookAheadsMax) {
      return bad_input(cat("it has more than ", kLookAheadsMax, " look-aheads"));
    }
    return single(Kind::look_ahead, negated, add_expression(inner));
  }

  // Returns the size of the character or escape at `at`. It may reach past the end of a malformed
  // pattern, which the class compiler then rejects. REQUIRES: at < rest_.size().
  std::size_t character_size(std::size_t at) const {
    const std::string_view s = rest_.substr(at);
    std::size_t size = 1;
    if (s[0] == '\\' && s.size() > 1) {
      if (s[1] == 'x' || s[1] == 'p' || s[1] == 'P') {
        if (s.substr(2).starts_with('{')) return std::min(s.find('}'), s.size()) + 1;
        return s[1] == 'x' ? 4 : 3;
      }
      if (s[1] >= '0' && s[1] <= '7') {
        return std::min({s.find_first_not_of("01234567", 1), s.size(), std::size_t{4}});
      }
      size = 2;
    }
    while (size < s.size() && continues_character(s[size])) ++size;
    return size;
  }

  // Returns the size of the `[…]` at the start. As in RE2, its first member may be `]`.
  std::size_t bracket_size() const {
    const std::size_t first = rest_.starts_with("[^") ? 2 : 1;
    std::size_t at = first;
    while (at < rest_.size() && (at == first || rest_[at] != ']')) {
      const std::size_t name_end =
          rest_.substr(at).starts_with("[:") ? rest_.find(":]", at + 2) : std::string_view::npos;
      at = name_end != std::string_view::npos ? name_end + 2 : at + character_size(at);
    }
    return at + 1;
  }

  Result<std::uint32_t> class_for(std::string_view text) {
    if (const auto known = class_of_.find(text); known != class_of_.end()) return known->second;
    if (out_.classes_.size() == kClassesMax) {
      return bad_input(cat("it has more than ", kClassesMax, " different characters and classes"));
    }
    Class added;
    if (text[0] == '\\' || text[0] == '[' || text[0] == '.') {
      NARAD_TRY(added.test, compile_class_(text));
    } else {
      added.test = [literal = std::string(text)](std::string_view c) { return c == literal; };
    }
    for (std::size_t byte = 0; byte < added.ascii.size(); ++byte) {
      const auto c = static_cast<char>(byte);
      added.ascii[byte] = added.test({&c, 1});
    }
    const auto index = static_cast<std::uint32_t>(out_.classes_.size());
    out_.classes_.push_back(std::move(added));
    class_of_.emplace(text, index);
    return index;
  }

  std::uint32_t add(State state) {
    out_.states_.push_back(state);
    return static_cast<std::uint32_t>(out_.states_.size() - 1);
  }

  std::uint32_t add_expression(const Syntax& tree) {
    const std::uint32_t first = emit(tree, add({Kind::accept}));
    out_.expressions_.push_back(first);
    return static_cast<std::uint32_t>(out_.expressions_.size() - 1);
  }

  // Adds states that match `tree` backwards and continue at `next`. Returns the first of them.
  std::uint32_t emit(const Syntax& tree, std::uint32_t next) {
    if (++size_ > kSyntaxNodesMax) return next;
    switch (tree.form) {
      case Form::state:
        return add({tree.state.kind, tree.state.negated, next, tree.state.other});
      case Form::sequence:
        for (const Syntax& part : tree.parts) next = emit(part, next);
        return next;
      case Form::choice: {
        std::uint32_t first = emit(tree.parts[0], next);
        for (std::size_t i = 1; i < tree.parts.size(); ++i) {
          first = add({Kind::split, false, first, emit(tree.parts[i], next)});
        }
        return first;
      }
      case Form::repetition:
        break;
    }
    std::uint32_t first = next;
    if (tree.most == kUnbounded) {
      first = add({Kind::split, false, next, next});
      const std::uint32_t body = emit(tree.parts[0], first);
      out_.states_[first].other = body;
    } else {
      for (std::uint32_t i = tree.least; i < tree.most && size_ <= kSyntaxNodesMax; ++i) {
        first = add({Kind::split, false, next, emit(tree.parts[0], first)});
      }
    }
    for (std::uint32_t i = 0; i < tree.least && size_ <= kSyntaxNodesMax; ++i) {
      first = emit(tree.parts[0], first);
    }
    return first;
  }

  std::string_view rest_;  // the part of the pattern that is not parsed yet
  const ClassCompiler& compile_class_;
  std::map<std::string_view, std::uint32_t> class_of_;
  std::size_t size_ = 0;
  Automaton out_;
};

class Automaton::Search {
 public:
  Search(const Automaton& automaton, std::string_view text, std::uint64_t& work)
      : automaton_(automaton), text_(text), work_(work), visited_(automaton.states_.size()) {
    work_ += visited_.size() / 16;
  }

  std::optional<bool> run(std::uint64_t work_max) {
    for (const std::uint32_t first : automaton_.expressions_) {
      const bool whole_pattern = matches_.size() + 1 == automaton_.expressions_.size();
      std::vector<bool> matches(whole_pattern ? 0 : text_.size() + 1);
      pending_.clear();
      for (std::size_t at = text_.size();; at = step_back(at)) {
        pending_.push_back(first);  // a match may end anywhere
        if (follow_empty_moves(at)) {
          if (whole_pattern) return true;
          matches[at] = true;
        }
        if (at == 0) break;
        if (work_ > work_max) return std::nullopt;
      }
      matches_.push_back(std::move(matches));
    }
    return false;
  }

 private:
  // Advances the pending states as far as they get without a character. Returns whether one of them
  // accepts, which means that the expression matches from `at` on.
  bool follow_empty_moves(std::size_t at) {
    ++round_;
    waiting_.clear();
    bool accepted = false;
    while (!pending_.empty()) {
      const std::uint32_t id = pending_.back();
      pending_.pop_back();
      if (std::exchange(visited_[id], round_) == round_) continue;
      ++work_;
      const State& state = automaton_.states_[id];
      if (state.kind == Kind::accept) {
        accepted = true;
      } else if (state.kind == Kind::character) {
        waiting_.push_back(id);
      } else if (state.kind == Kind::split) {
        pending_.push_back(state.next);
        pending_.push_back(state.other);
      } else if (holds(state, at) != state.negated) {
        pending_.push_back(state.next);
      }
    }
    return accepted;
  }

  bool holds(const State& state, std::size_t at) const {
    if (state.kind == Kind::text_start) return at == 0;
    if (state.kind == Kind::text_end) return at == text_.size();
    if (state.kind == Kind::look_ahead) return matches_[state.other][at];
    return (at > 0 && is_word(text_[at - 1])) != (at < text_.size() && is_word(text_[at]));
  }

  // Gives the character that ends at `end` to the waiting states, and returns where it begins.
  std::size_t step_back(std::size_t end) {
    std::size_t begin = end - 1;
    while (begin > 0 && continues_character(text_[begin])) --begin;
    const auto byte = static_cast<unsigned char>(text_[begin]);
    std::bitset<kClassesMax> tested, matching;  // many states share a class
    for (const std::uint32_t id : waiting_) {
      const State& state = automaton_.states_[id];
      const Class& wanted = automaton_.classes_[state.other];
      if (byte >= 128 && !tested[state.other]) {
        work_ += kClassTestWork;
        tested[state.other] = true;
        matching[state.other] = wanted.test(text_.substr(begin, end - begin));
      }
      if (byte < 128 ? wanted.ascii[byte] : matching.test(state.other)) {
        pending_.push_back(state.next);
      }
    }
    return begin;
  }

  const Automaton& automaton_;
  std::string_view text_;
  std::uint64_t& work_;
  std::vector<std::uint64_t> visited_;  // by state: the last round that reached it
  std::uint64_t round_ = 0;
  std::vector<std::uint32_t> pending_;
  std::vector<std::uint32_t> waiting_;      // states that need a character
  std::vector<std::vector<bool>> matches_;  // by look-ahead and position
};

Result<Automaton> Automaton::compile(std::string_view pattern, const ClassCompiler& compile_class) {
  return Builder(pattern, compile_class).run();
}

std::optional<bool> Automaton::found_in(std::string_view text, std::uint64_t& work,
                                        std::uint64_t work_max) const {
  return Search(*this, text, work).run(work_max);
}

}  // namespace narad::jsonschema
