#pragma once
// The table of `narad` commands and flags. The parser, the help texts, the manual page and the
// completion scripts are all generated from it, so they cannot disagree. The table is built on
// first use and never changes.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace narad::cli {

class Arguments;
class Terminal;

enum class FlagKind : std::uint8_t {
  boolean,
  integer,  // decimal, from min to max
  text,
  // Go syntax, such as "1h30m"; either 0 or at least 1ms. A value_name such as "DURATION|forever"
  // also allows the words after the bars.
  duration,
  list,    // text that can be repeated
  choice,  // one of the alternatives in value_name, such as "text|json"
};

struct FlagSpec {
  std::string_view name;
  char short_name = 0;
  FlagKind kind = FlagKind::text;
  std::string_view default_value = {};  // as a user would write it
  std::string_view value_name = {};     // placeholder in help: --key KEY
  std::string_view help = {};
  std::int64_t min = 0;  // min and max bound an integer, inclusively
  std::int64_t max = INT64_MAX;
};

// The set of exit codes that a command uses.
enum class ExitCodeStyle : std::uint8_t {
  classic,    // 0 success, 1 any failure including usage errors; scripts rely on this
  operators,  // 0 success, 1 refused or check failed, 2 usage error, 3 result unknown
  fsck,       // the bit mask of fsck(8); 16 is a usage error
};

struct CommandSpec {
  std::string_view name;
  std::string_view alias = {};
  std::string_view operands = {};  // "TOPIC [MESSAGE]"
  std::size_t operands_min = 0;
  std::size_t operands_max = 0;
  // One line without a final period. No apostrophes: the fish script puts it in single quotes.
  std::string_view summary = {};
  // Longer description for help and the manual page. Each paragraph is one line, and a blank line
  // separates paragraphs. A line that starts with "- " is a list item. A line that starts with two
  // spaces is preformatted and is never wrapped.
  std::string_view details = {};
  std::vector<FlagSpec> flags = {};
  // Flags that are accepted because scripts give them, and that no help or completion shows.
  std::vector<FlagSpec> retired_flags = {};
  std::vector<CommandSpec> children = {};
  bool connects = false;  // also accepts connection_flags()
  ExitCodeStyle exit_style = ExitCodeStyle::classic;
  // Runs the command and returns its exit status. Null for a group that only holds other commands.
  int (*run)(const Arguments&, Terminal&) = nullptr;
};

const CommandSpec& root_command();

// Returns the subcommand with that name or alias, or that other tools call so, or null.
const CommandSpec* find_child(const CommandSpec& group, std::string_view name);

// A command together with the groups that lead to it.
struct CommandPath {
  std::vector<const CommandSpec*> steps;  // from the root
  const CommandSpec& leaf() const { return *steps.back(); }
  std::string text() const;  // "narad topic add"
};

// Returns the text that `narad help COMMAND` and -h print.
std::string help_text(const CommandPath& path);
// Returns narad(1) in roff format.
std::string manual_page();
// Returns the script for "bash", "zsh" or "fish", or an empty string for any other shell.
std::string completion_script(std::string_view shell);

}  // namespace narad::cli
