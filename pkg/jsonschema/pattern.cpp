#include "pkg/jsonschema/pattern.h"

#include <re2/re2.h>

#include <algorithm>
#include <cctype>
#include <vector>

#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/base/utf8.h"
#include "pkg/jsonschema/automaton.h"
#include "pkg/jsonschema/errors.h"

namespace narad::jsonschema {
namespace {

// The limit on instructions times bytes for RE2's slow matcher: about 40 ms on current hardware.
constexpr std::size_t kSlowWorkMax = 8'000'000;
constexpr std::size_t kPatternBytesMax = 16 << 10;
constexpr std::size_t kSizeMax = 100'000;
// Returns RE2's memory budget for a pattern's program and state cache. RE2 needs space for at least
// a few dozen states; for an ordinary pattern, a few thousand fit.
std::int64_t memory_for(std::size_t size) {
  return (2 << 20) + static_cast<std::int64_t>(size) * 768;
}
// The budget while measuring a pattern's size. It barely fits a program of kSizeMax in each
// direction, so RE2 gives up early on a short pattern that expands to millions of instructions.
constexpr std::int64_t kMemoryToMeasure = 5 << 20;
// Several times the cache's capacity in states, to detect patterns that create one state per byte.
constexpr std::size_t kSampleBytes = 24 << 10;
// A program this small has few enough states for the cache to hold them all.
constexpr std::size_t kSizeWithoutSample = 12;
// The limit on Automaton's work for one text: about 200 ms on current hardware.
constexpr std::uint64_t kAutomatonWorkMax = 32'000'000;
// Upper bounds on the memory of Automaton's states, and of RE2's program for one of its classes.
constexpr std::size_t kAutomatonMemory = 1 << 20;
constexpr std::size_t kClassMemory = 256 << 10;

// What a Budget is charged for compiling a pattern: for the pattern itself with its sample texts,
// for each byte of its text, for each instruction of its program, for each `\p` or `\P`, and for
// each copy that a repetition count asks for.
struct Price {
  std::uint64_t steps;
  std::uint64_t bytes;
};
constexpr Price kPatternPrice{150'000, 8 << 10};
constexpr Price kBytePrice{200, 16};
constexpr Price kInstructionPrice{40, 32};
constexpr Price kUnicodeClassPrice{20'000, 32 << 10};
constexpr Price kRepetitionPrice{20, 160};
constexpr std::uint64_t kTooLargeSteps = 2'000'000;  // until RE2 gives up on a program
// The units of a matcher's work in one step.
constexpr std::uint64_t kWorkPerStep = 16;
constexpr std::uint64_t kSlowWorkPerStep = 4;
constexpr std::uint64_t kNonAsciiWorkPerStep = 2;  // Automaton's worst case
// The most that a search is charged for filling RE2's cache once. Earlier texts may have filled
// most of it, so this is well below what one document may spend.
constexpr std::uint64_t kCacheResetStepsMax = 1'000'000;

bool pay(Budget& budget, Price price, std::uint64_t count) {
  budget.charge(price.steps * count);
  return budget.hold(price.bytes * count);
}

// The limits of the search under way on this thread.
struct Search {
  Budget& budget;
  std::uint64_t cache_reset_steps;
  std::uint64_t slow_work;  // if RE2 falls back to its slow matcher
};
thread_local Search* search = nullptr;  // null: no limit

// RE2 has no way to cancel a search, so its hooks throw this. RE2 calls them before it changes its
// cache or starts the slow matcher, and releases its locks in destructors.
struct SearchCancelled {};

void watch_searches() {
  static const bool kWatching = [] {
    re2::hooks::SetDFAStateCacheResetHook([](const re2::hooks::DFAStateCacheReset&) {
      if (search != nullptr && !search->budget.charge(search->cache_reset_steps)) {
        throw SearchCancelled();
      }
    });
    re2::hooks::SetDFASearchFailureHook([](const re2::hooks::DFASearchFailure&) {
      if (search == nullptr) return;
      if (search->slow_work > kSlowWorkMax ||
          !search->budget.charge(search->slow_work / kSlowWorkPerStep)) {
        throw SearchCancelled();
      }
    });
    return true;
  }();
  (void)kWatching;
}

// Later versions of RE2 take Abseil's string view, to which the standard one does not convert.
re2::StringPiece piece(std::string_view text) { return {text.data(), text.size()}; }

std::optional<bool> match_within(const RE2& re, std::string_view text, Search limits) {
  std::optional<bool> found;
  search = &limits;
  try {
    found = RE2::PartialMatch(piece(text), re);
  } catch (const SearchCancelled&) {
    found = std::nullopt;
  }
  search = nullptr;
  return found;
}

// Pays for what RE2 builds before its own memory limit applies: a table for each Unicode class, and
// a copy of the repeated expression for each count. Text that only looks like these is charged too.
bool pay_for_syntax(std::string_view pattern, Budget& budget) {
  constexpr std::uint64_t kCountMax = 1000;  // RE2 rejects a larger one
  std::uint64_t classes = 0, copies = 0, count = 0;
  bool in_count = false;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    const char c = pattern[i];
    if (c == '\\' && ++i < pattern.size()) {
      if (pattern[i] == 'p' || pattern[i] == 'P') ++classes;
      if (pattern[i] == 'x') ++i;  // the braces of \x{…} hold no count
    } else if (c >= '0' && c <= '9') {
      count = std::min(count * 10 + static_cast<std::uint64_t>(c - '0'), kCountMax);
    } else if (c == ',') {
      if (!pattern.substr(i).starts_with(",}")) count = 0;
    } else {
      if (c == '}' && in_count) copies += count;
      in_count = c == '{';
      count = 0;
    }
  }
  return pay(budget, kPatternPrice, 1) && pay(budget, kBytePrice, pattern.size()) &&
         pay(budget, kUnicodeClassPrice, classes) && pay(budget, kRepetitionPrice, copies);
}

std::optional<std::uint32_t> hex4(std::string_view s) {
  std::uint32_t v = 0;
  if (s.size() < 4) return std::nullopt;
  for (char c : s.substr(0, 4)) {
    const int d = c >= '0' && c <= '9'   ? c - '0'
                  : c >= 'a' && c <= 'f' ? c - 'a' + 10
                  : c >= 'A' && c <= 'F' ? c - 'A' + 10
                                         : -1;
    if (d < 0) return std::nullopt;
    v = v * 16 + static_cast<std::uint32_t>(d);
  }
  return v;
}

std::string code_point(std::uint32_t c) {
  static constexpr char kHex[] = "0123456789abcdef";
  std::string digits;
  for (int shift = 20; shift >= 0; shift -= 4) digits += kHex[(c >> shift) & 15];
  return cat("\\x{", digits, "}");
}

// Translates the `\u` escape at the start of `s` to RE2's syntax. Returns the number of characters
// consumed, or 0 if the escape is malformed.
std::size_t translate_unicode_escape(std::string& out, std::string_view s) {
  if (s.substr(2).starts_with("{")) {
    const std::size_t close = s.find('}');
    if (close == std::string_view::npos || close == 3) return 0;
    out += cat("\\x", s.substr(2, close - 1));
    return close + 1;
  }
  auto c = hex4(s.substr(2));
  if (!c) return 0;
  std::size_t used = 6;
  if (*c >= 0xD800 && *c < 0xE000) {
    const auto low = s.substr(6).starts_with("\\u") ? hex4(s.substr(8)) : std::nullopt;
    const auto pair =
        join_surrogates(static_cast<char16_t>(*c), static_cast<char16_t>(low.value_or(0)));
    if (!pair) return 0;
    *c = *pair;
    used = 12;
  }
  out += code_point(*c);
  return used;
}

Result<std::string> translate(std::string_view s) {
  std::string out;
  for (std::size_t i = 0; i < s.size();) {
    if (s.substr(i).starts_with("(?<") && i + 3 < s.size() && s[i + 3] != '=' && s[i + 3] != '!') {
      out += "(?P<";
      i += 3;
    } else if (s[i] != '\\' || i + 1 == s.size()) {
      out += s[i++];
    } else if (s[i + 1] == 'u') {
      const std::size_t used = translate_unicode_escape(out, s.substr(i));
      if (used == 0) return Error(Errc::invalid_argument, "malformed \\u escape");
      i += used;
    } else if (s[i + 1] == 'c' && i + 2 < s.size() && (s[i + 2] & 0x40) != 0) {
      out += code_point(static_cast<std::uint32_t>(s[i + 2] & 31));
      i += 3;
    } else {
      out += s.substr(i, 2);
      i += 2;
    }
  }
  return out;
}

// The long names of Unicode's general categories, with the short names that RE2 knows.
constexpr std::pair<std::string_view, std::string_view> kCategories[] = {
    {"Letter", "L"},
    {"Uppercase_Letter", "Lu"},
    {"Lowercase_Letter", "Ll"},
    {"Titlecase_Letter", "Lt"},
    {"Modifier_Letter", "Lm"},
    {"Other_Letter", "Lo"},
    {"Mark", "M"},
    {"Combining_Mark", "M"},
    {"Nonspacing_Mark", "Mn"},
    {"Spacing_Mark", "Mc"},
    {"Enclosing_Mark", "Me"},
    {"Number", "N"},
    {"Decimal_Number", "Nd"},
    {"digit", "Nd"},
    {"Letter_Number", "Nl"},
    {"Other_Number", "No"},
    {"Punctuation", "P"},
    {"punct", "P"},
    {"Connector_Punctuation", "Pc"},
    {"Dash_Punctuation", "Pd"},
    {"Open_Punctuation", "Ps"},
    {"Close_Punctuation", "Pe"},
    {"Initial_Punctuation", "Pi"},
    {"Final_Punctuation", "Pf"},
    {"Other_Punctuation", "Po"},
    {"Symbol", "S"},
    {"Math_Symbol", "Sm"},
    {"Currency_Symbol", "Sc"},
    {"Modifier_Symbol", "Sk"},
    {"Other_Symbol", "So"},
    {"Separator", "Z"},
    {"Space_Separator", "Zs"},
    {"Line_Separator", "Zl"},
    {"Paragraph_Separator", "Zp"},
    {"Other", "C"},
    {"Control", "Cc"},
    {"cntrl", "Cc"},
    {"Format", "Cf"},
    {"Surrogate", "Cs"},
    {"Private_Use", "Co"},
};

// Replaces ECMA-262's names in `\p{…}` and `\P{…}` by RE2's.
std::string rename_unicode_classes(std::string_view s) {
  std::string out;
  while (!s.empty()) {
    const bool named = s.starts_with("\\p{") || s.starts_with("\\P{");
    const std::size_t close = named ? s.find('}') : std::string_view::npos;
    if (close == std::string_view::npos) {
      std::size_t size = s[0] == '\\' ? 2 : 1;
      if (s.starts_with("\\Q")) size = s.find("\\E");  // literal text
      size = std::min(size, s.size());
      out += s.substr(0, size);
      s.remove_prefix(size);
      continue;
    }
    std::string_view name = s.substr(3, close - 3);
    for (const std::string_view property : {"General_Category=", "gc=", "Script=", "sc="}) {
      if (name.starts_with(property)) name.remove_prefix(property.size());
    }
    for (const auto& [long_name, short_name] : kCategories) {
      if (name == long_name) name = short_name;
    }
    out += cat(s.substr(0, 3), name, "}");
    s.remove_prefix(close + 1);
  }
  return out;
}

bool contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

RE2::Options options_with(std::int64_t memory) {
  RE2::Options options;
  options.set_log_errors(false);
  options.set_never_capture(true);
  options.set_max_mem(memory);
  return options;
}

// A random number generator with a fixed seed, so that compilation is deterministic.
class Dice {
 public:
  std::size_t below(std::size_t n) {
    state_ ^= state_ << 13;
    state_ ^= state_ >> 7;
    state_ ^= state_ << 17;
    return state_ % n;
  }

 private:
  std::uint64_t state_ = 0x9E3779B97F4A7C15;
};

// Returns the characters that the pattern distinguishes, as far as its text shows.
std::vector<std::string> characters_of(std::string_view pattern) {
  std::vector<std::string> out;
  const auto add = [&](std::string_view c) {
    for (const auto& have : out) {
      if (have == c) return;
    }
    out.emplace_back(c);
  };
  for (std::size_t i = 0; i < pattern.size();) {
    const std::size_t n = std::max<std::size_t>(1, first_character_size(pattern.substr(i)));
    const std::string_view one = pattern.substr(i, n);
    i += n;
    if (one == "\\" && i < pattern.size()) {
      const char escaped = pattern[i++];
      switch (escaped) {
        case 'd':
          add("0");
          add("7");
          break;
        case 'w':
          add("a");
          add("Z");
          add("_");
          break;
        case 's':
          add(" ");
          add("\t");
          break;
        case 'p':
        case 'P':
          add("\u00e9");
          add("q");
          break;
        default:
          add(std::string(1, escaped));
      }
    } else if (one == "-" && i > 1 && i < pattern.size()) {
      // Perhaps a range: something from its middle.
      const char low = pattern[i - 2], high = pattern[i];
      if (low < high) add(std::string(1, static_cast<char>(low + (high - low) / 2)));
      add("-");
    } else if (one == ".") {
      add("~");
    } else {
      add(one);
    }
    if (out.size() >= 64) break;
  }
  add("a");
  add("0");
  return out;
}

std::vector<std::string> samples_for(std::string_view pattern, std::size_t bytes) {
  const auto all = characters_of(pattern);
  std::vector<std::string> words;
  for (const auto& c : all) {
    const bool word = c.size() > 1 || std::isalnum(static_cast<unsigned char>(c[0])) != 0;
    if (word) words.push_back(c);
  }
  const std::vector<std::string> first_two(words.begin(), words.begin() + 2);
  const std::vector<std::string> last_two(words.end() - 2, words.end());
  Dice dice;
  std::vector<std::string> out;
  for (const auto& from : {all, words, first_two, last_two}) {
    std::string text;
    while (text.size() < bytes) text += from[dice.below(from.size())];
    out.push_back(std::move(text));
  }
  std::string runs;
  while (runs.size() < bytes) {
    const std::string& c = words[dice.below(words.size())];
    for (std::size_t n = 1 + dice.below(100); n > 0; --n) runs += c;
  }
  out.push_back(std::move(runs));
  return out;
}

}  // namespace

struct Pattern::Impl {
  explicit Impl(const std::string& pattern, const RE2::Options& options) : re(pattern, options) {}
  // Returns the larger of the forward and reverse program sizes, or any value above kSizeMax.
  std::size_t program_size() const {
    const auto fits = [](int n) { return n >= 0 && static_cast<std::size_t>(n) <= kSizeMax; };
    if (!fits(re.ProgramSize()) || !fits(re.ReverseProgramSize())) return kSizeMax + 1;
    return static_cast<std::size_t>(std::max({re.ProgramSize(), re.ReverseProgramSize(), 1}));
  }

  RE2 re;
  std::size_t size = 0;
};

Pattern::Pattern() = default;
Pattern::Pattern(Pattern&&) noexcept = default;
Pattern::~Pattern() = default;
std::size_t Pattern::memory() const { return memory_; }

Result<Pattern> Pattern::compile(std::string_view text) {
  Budget unlimited;
  return compile(text, unlimited);
}

Result<Pattern> Pattern::compile(std::string_view text, Budget& budget) {
  watch_searches();
  if (text.size() > kPatternBytesMax) {
    return Error(Errc::invalid_argument,
                 cat("a pattern of ", text.size(), " bytes; at most ", kPatternBytesMax));
  }
  NARAD_TRY(const std::string translated, translate(text));
  const std::string spelled = rename_unicode_classes(translated);
  if (!pay_for_syntax(spelled, budget)) return too_expensive(budget);
  Pattern out;
  const Result<void> compiled = out.compile_re2(text, spelled, budget);
  if (budget.exhausted()) return too_expensive(budget);
  if (compiled) return out;
  if (!contains(text, "(?=") && !contains(text, "(?!") && !contains(text, "\\p") &&
      !contains(text, "\\P")) {
    return compiled.error();
  }
  NARAD_TRY(out.compile_automaton(text, spelled, budget));
  if (budget.exhausted()) return too_expensive(budget);
  return out;
}

Result<void> Pattern::compile_automaton(std::string_view text, const std::string& spelled,
                                        Budget& budget) {
  memory_ = kAutomatonMemory;
  const auto compile_class = [&](std::string_view one) -> Result<Automaton::CharacterTest> {
    const auto re = std::make_shared<const RE2>(std::string(one), options_with(kClassMemory));
    if (!re->ok()) return Error(Errc::invalid_argument, beginning_of(re->error()));
    memory_ += kClassMemory;
    pay(budget, kInstructionPrice, static_cast<std::uint64_t>(re->ProgramSize()));
    budget.hold(kPatternPrice.bytes);
    return Automaton::CharacterTest(
        [re](std::string_view c) { return RE2::FullMatch(piece(c), *re); });
  };
  auto automaton = Automaton::compile(spelled, compile_class);
  if (!automaton) {
    return automaton.error().with_context(
        cat("pattern ", shortened(text, 200), " is not supported"));
  }
  pay(budget, kInstructionPrice, automaton.value().states());
  automaton_ = std::make_unique<Automaton>(std::move(automaton).value());
  return ok();
}

Result<void> Pattern::compile_re2(std::string_view text, const std::string& spelled,
                                  Budget& budget) {
  auto impl = std::make_unique<Impl>(spelled, options_with(kMemoryToMeasure));
  if (!impl->re.ok() && impl->re.error_code() != RE2::ErrorPatternTooLarge) {
    return Error(Errc::invalid_argument,
                 cat("pattern ", shortened(text, 200),
                     " is not one RE2 accepts: ", beginning_of(impl->re.error())));
  }
  const std::size_t size = impl->program_size();
  if (size > kSizeMax) {
    budget.charge(kTooLargeSteps);
    return Error(Errc::invalid_argument, cat("pattern ", shortened(text, 200),
                                             " is too large for matching in linear time"));
  }
  if (!pay(budget, kInstructionPrice, size)) return too_expensive(budget);
  const RE2::Options options = options_with(memory_for(size));
  if (size > kSizeWithoutSample) {
    // The samples get an RE2 of their own, so that the states they leave in its cache are freed.
    const RE2 sampled(spelled, options);
    const std::size_t bytes = std::min(kSampleBytes, kSlowWorkMax / size);
    for (const std::string& sample : samples_for(text, bytes)) {
      Budget none(0);
      if (match_within(sampled, sample, {none, 1, kSlowWorkMax + 1}).has_value()) continue;
      budget.charge(kSlowWorkMax / kSlowWorkPerStep);
      return Error(Errc::invalid_argument, cat("pattern ", shortened(text, 200),
                                               " has too many states for matching in linear time"));
    }
  }
  impl_ = std::make_unique<Impl>(spelled, options);
  impl_->size = size;
  memory_ = static_cast<std::size_t>(memory_for(size));
  return ok();
}

std::optional<bool> Pattern::found_in(std::string_view text) const {
  Budget unlimited;
  return found_in(text, unlimited);
}

std::optional<bool> Pattern::found_in(std::string_view text, Budget& budget) const {
  if (!budget.charge(text.size() / 64)) return std::nullopt;
  if (automaton_) {
    const std::uint64_t per_step = budget.is_cautious() ? kNonAsciiWorkPerStep : kWorkPerStep;
    std::uint64_t work = 0;
    const auto found = automaton_->found_in(
        text, work, std::min(kAutomatonWorkMax, (budget.steps_left() + 1) * per_step));
    budget.charge(work / per_step);
    return found;
  }
  // RE2 does not report the states that it adds to its cache. Each costs up to the program's size.
  const std::uint64_t worst_work = text.size() * impl_->size;
  if (budget.is_cautious() && !budget.charge(worst_work / kWorkPerStep)) return std::nullopt;
  const std::uint64_t reset_steps = std::min<std::uint64_t>(memory_ / 8, kCacheResetStepsMax);
  return match_within(impl_->re, text, {budget, reset_steps, worst_work});
}

bool Pattern::found_without_limit(std::string_view text) const {
  if (!automaton_) return RE2::PartialMatch(piece(text), impl_->re);
  std::uint64_t work = 0;
  return automaton_->found_in(text, work, Budget::kUnlimited) == true;
}

}  // namespace narad::jsonschema
