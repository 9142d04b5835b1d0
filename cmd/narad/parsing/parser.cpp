#include "cmd/narad/parsing/parser.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <list>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/parsing/suggest.h"
#include "pkg/base/assert.h"
#include "pkg/base/quoting.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

int usage_status(ExitCodeStyle exit_style) {
  switch (exit_style) {
    case ExitCodeStyle::operators:
      return 2;
    case ExitCodeStyle::fsck:
      return 16;
    default:
      return 1;
  }
}

const FlagSpec* find_flag(const std::vector<FlagSpec>& flags, std::string_view name) {
  for (const FlagSpec& f : flags) {
    if (f.name == name) return &f;
  }
  return nullptr;
}

// The flags a command takes: its own, then those for connecting.
std::vector<const FlagSpec*> flags_of(const CommandSpec& command) {
  std::vector<const FlagSpec*> all;
  for (const FlagSpec& f : command.flags) all.push_back(&f);
  for (const FlagSpec& f : command.retired_flags) all.push_back(&f);
  for (const FlagSpec& f : connection_flags()) {
    bool shadowed = find_flag(command.flags, f.name) != nullptr;
    if (!shadowed && (command.connects || command.run == nullptr)) all.push_back(&f);
  }
  return all;
}

// Whether the word is a connection flag whose value is the next word ("-s URL", "--server URL").
bool takes_next_word(std::string_view word) {
  for (const FlagSpec& f : connection_flags()) {
    bool short_form = word.size() == 2 && word[0] == '-' && word[1] == f.short_name;
    if (short_form || word == cat("--", f.name)) return f.kind != FlagKind::boolean;
  }
  return false;
}

// Splits `words` into the command they name and the rest. A topic may be called like a command:
// only leading words (between connection flags) name commands.
CommandPath resolve(const std::vector<std::string>& words, std::vector<std::string>& rest) {
  CommandPath path;
  path.steps.push_back(&root_command());
  bool naming = true;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (naming && word.size() > 1 && word[0] == '-') {
      if (word == "--") naming = false;
      rest.push_back(word);
      if (takes_next_word(word) && i + 1 < words.size()) rest.push_back(words[++i]);
      continue;
    }
    const CommandSpec* child = naming ? find_child(path.leaf(), word) : nullptr;
    if (child != nullptr) {
      path.steps.push_back(child);
      continue;
    }
    naming = false;
    rest.push_back(word);
  }
  return path;
}

bool is_whole_number(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

// CLI11 takes a word such as "[1,2]" for a list, and drops its brackets. Such a word gets this
// prefix while CLI11 handles it. No command line can hold the character.
constexpr char kShield = '\0';

std::string shielded(const std::string& word) {
  return word.starts_with('[') ? kShield + word : word;
}

std::string unshielded(const std::string& word) {
  return word.starts_with(kShield) ? word.substr(1) : word;
}

// Returns the value as the commands read it, or an error if the flag does not take it.
Result<std::string> checked_value(const FlagSpec& flag, std::string value) {
  auto refuse = [&](std::string_view why) {
    return Error(Errc::invalid_argument, cat("invalid value \"", shortened(value, 100, "..."),
                                             "\" for --", flag.name, ": ", why));
  };
  if (flag.kind == FlagKind::boolean) {
    bool on = false;
    if (!CLI::detail::lexical_cast(value, on)) return refuse("must be true or false");
    return std::string(on ? "true" : "false");
  }
  // The HTTP API and its errors write "forever" as -1.
  const auto allows_word = [&flag](std::string_view word) {
    return word.find('|') == word.npos &&
           cat(flag.value_name, '|').find(cat('|', word, '|')) != std::string::npos;
  };
  if (value == "-1" && allows_word("forever")) value = "forever";
  if (flag.kind == FlagKind::integer) {
    if (!is_whole_number(value)) return refuse("not a whole number");
    auto n = parse_number<std::int64_t>(value);
    if (!n || *n < flag.min || *n > flag.max) {
      if (flag.max == INT64_MAX) return refuse(cat("must be at least ", flag.min));
      return refuse(cat("must be from ", flag.min, " to ", flag.max));
    }
  }
  if (flag.kind == FlagKind::duration && !allows_word(value)) {
    auto d = parse_duration(value);
    if (!d) return refuse(d.error().text());
    if (d.value() < std::chrono::nanoseconds(0)) return refuse("must not be negative");
    bool some = d.value() > std::chrono::nanoseconds(0);
    if (some && d.value() < std::chrono::milliseconds(1)) return refuse("must be at least 1ms");
  }
  if (flag.kind == FlagKind::choice && !value.empty()) {
    std::string choices = cat('|', flag.value_name, '|');
    if (value.find('|') != value.npos || choices.find(cat('|', value, '|')) == choices.npos) {
      return refuse(cat("must be one of ", flag.value_name));
    }
  }
  return value;
}

}  // namespace

class Parser {
 public:
  explicit Parser(const std::vector<std::string>& words) {
    arguments_.path_ = resolve(words, rest_);
  }

  Parsed run() {
    const CommandSpec& command = arguments_.command();
    const bool is_group = command.run == nullptr;
    // Report a mistyped command before parsing flags, because the group would reject the intended
    // command's flags first.
    if (const auto word = first_operand(); is_group && word && *word != "help") {
      return usage(unknown_command(arguments_.path_, *word));
    }
    if (auto read = read_words(); !read) return usage(read.error().text());
    if (help_ || is_group) return help();
    std::size_t n = arguments_.operands_.size();
    if (n > 0 && command.operands_max == 0 && !command.children.empty()) {
      return usage(unknown_command(arguments_.path_, arguments_.operands_[0]));
    }
    if (n < command.operands_min || n > command.operands_max) return usage(operand_problem(n));
    Parsed parsed;
    parsed.arguments = std::move(arguments_);
    return parsed;
  }

 private:
  Result<void> read_words() {
    const CommandSpec& command = arguments_.command();
    CLI::App app;
    app.set_help_flag();
    app.add_flag("-h,--help", help_);
    app.add_option("operands", arguments_.operands_);
    std::list<bool> switches;
    std::list<std::vector<std::string>> texts;
    std::vector<std::pair<const FlagSpec*, CLI::Option*>> options;
    for (const FlagSpec* f : flags_of(command)) {
      std::string names = cat("--", f->name);
      if (f->short_name != 0) names = cat("-", f->short_name, ",", names);
      CLI::Option* option = f->kind == FlagKind::boolean
                                ? app.add_flag(names, switches.emplace_back())
                                : app.add_option(names, texts.emplace_back());
      if (f->kind != FlagKind::boolean) option->allow_extra_args(false);
      options.emplace_back(f, option);
    }
    NARAD_TRY(const std::vector<std::string> words, words_for_cli11());
    try {
      std::vector<std::string> reversed(words.rbegin(), words.rend());
      app.parse(reversed);
    } catch (const CLI::ParseError& e) {
      return Error(Errc::invalid_argument, unknown_flag().value_or(e.what()));
    }
    if (const auto dashes = std::ranges::find(rest_, "--"); dashes != rest_.end())
      arguments_.words_after_dashes_ = static_cast<std::size_t>(rest_.end() - dashes - 1);
    for (std::string& operand : arguments_.operands_) operand = unshielded(operand);
    for (const auto& [flag, option] : options) {
      for (const std::string& word : option->results()) {
        NARAD_TRY(std::string value, checked_value(*flag, unshielded(word)));
        if (flag->kind == FlagKind::choice && value.empty()) continue;  // selects the default
        arguments_.values_[std::string(flag->name)].push_back(std::move(value));
      }
    }
    return ok();
  }

  // Returns the command's flag that is spelled `name`, such as "--key" or "-k", or null.
  const FlagSpec* flag_named(std::string_view name) const {
    for (const FlagSpec* f : flags_of(arguments_.command())) {
      if (name == cat("--", f->name) || (f->short_name != 0 && name == cat('-', f->short_name)))
        return f;
    }
    return nullptr;
  }

  // Makes each flag's value a word of its own, because CLI11 misreads "--key=" and "-k=v".
  Result<std::vector<std::string>> words_for_cli11() const {
    std::vector<std::string> words;
    bool flags_ended = false;
    for (std::size_t i = 0; i < rest_.size(); ++i) {
      const std::string& word = rest_[i];
      flags_ended = flags_ended || word == "--";
      const std::size_t equals = word.find('=');
      const std::string name = word.substr(0, equals);
      const FlagSpec* flag = flags_ended || !word.starts_with('-') ? nullptr : flag_named(name);
      const bool takes_value = flag != nullptr && flag->kind != FlagKind::boolean;
      if (flag != nullptr && !takes_value && equals + 1 == word.size()) {
        return Error(Errc::invalid_argument, cat(name, "= needs true or false"));
      }
      words.push_back(takes_value ? name : shielded(word));
      if (takes_value && equals != word.npos) {
        words.push_back(shielded(word.substr(equals + 1)));
      } else if (takes_value && ++i < rest_.size()) {
        // In "--user $UNSET --dry-run", the second flag must not become the value of the first.
        const std::string& value = rest_[i];
        if (value.starts_with("--") && flag_named(value.substr(0, value.find('='))) != nullptr) {
          return Error(Errc::invalid_argument,
                       cat(name, " needs a value before ", value, "; if that is the value, write ",
                           shell_quote(cat("--", flag->name, '=', value))));
        }
        words.push_back(shielded(value));
      }
    }
    return words;
  }

  // Returns a clearer message than CLI11's for an unknown flag.
  std::optional<std::string> unknown_flag() const {
    for (const std::string& word : rest_) {
      if (word == "--") break;
      if (!word.starts_with("--")) continue;
      std::string name = word.substr(2, word.find('=') - 2);
      bool known = name == "help";
      for (const FlagSpec* f : flags_of(arguments_.command())) known = known || f->name == name;
      if (!known) return cat("unknown flag: --", name);
    }
    return std::nullopt;
  }

  // Returns the first operand. Valid only for a group, whose only flags are the connection flags.
  std::optional<std::string> first_operand() const {
    for (std::size_t i = 0; i < rest_.size(); ++i) {
      if (rest_[i].size() < 2 || rest_[i][0] != '-') return rest_[i];
      if (takes_next_word(rest_[i])) ++i;
    }
    return std::nullopt;
  }

  Parsed help() const {
    Parsed parsed;
    parsed.out = help_text(arguments_.path_);
    return parsed;
  }

  Parsed usage(std::string text) const {
    Parsed parsed;
    parsed.status = usage_status(arguments_.command().exit_style);
    parsed.err = cat(text, "\nRun '", arguments_.path_.text(), " --help' for usage.");
    return parsed;
  }

  std::string operand_problem(std::size_t n) const {
    const CommandSpec& command = arguments_.command();
    if (n > command.operands_max) {
      return cat("unexpected argument \"", arguments_.operands_[command.operands_max], "\"");
    }
    return cat(arguments_.path_.text(), " needs ", command.operands);
  }

  Arguments arguments_;
  std::vector<std::string> rest_;
  bool help_ = false;
};

Parsed parse(const std::vector<std::string>& words) {
  std::vector<std::string> spelled = words;
  if (!words.empty() && words.front() == "--version") spelled.front() = "version";
  return Parser(spelled).run();
}

const FlagSpec& Arguments::spec(std::string_view name) const {
  const FlagSpec* found = find_flag(command().flags, name);
  if (found == nullptr) found = find_flag(command().retired_flags, name);
  if (found == nullptr) found = find_flag(connection_flags(), name);
  NARAD_ASSERT(found != nullptr, name);
  return *found;
}

std::string Arguments::value(std::string_view name) const {
  auto at = values_.find(name);
  return at == values_.end() ? std::string(spec(name).default_value) : at->second.back();
}

void Arguments::assume(std::string_view flag, std::string value) {
  values_.try_emplace(std::string(spec(flag).name), std::vector<std::string>{std::move(value)});
}

bool Arguments::given(std::string_view flag) const { return values_.contains(flag); }
bool Arguments::flag(std::string_view name) const { return value(name) == "true"; }
std::int64_t Arguments::integer(std::string_view name) const {
  return parse_number<std::int64_t>(value(name)).value_or(0);
}
std::string Arguments::text(std::string_view name) const { return value(name); }
std::chrono::nanoseconds Arguments::duration(std::string_view name) const {
  auto d = parse_duration(value(name));
  return d ? d.value() : std::chrono::nanoseconds(0);
}
std::vector<std::string> Arguments::list(std::string_view name) const {
  auto at = values_.find(name);
  return at == values_.end() ? std::vector<std::string>() : at->second;
}

}  // namespace narad::cli
