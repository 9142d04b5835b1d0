// Generates help texts and completion scripts from the command table.
#include <algorithm>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/terminal.h"
#include "cmd/narad/parsing/commands.h"
#include "cmd/narad/parsing/help_parts.h"
#include "cmd/narad/parsing/parser.h"
#include "cmd/narad/spec.h"
#include "internal/core/config/config.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli {
namespace {

constexpr std::size_t kWidth = 80;

// Word-wraps `text` to kWidth columns. The first line starts with `prefix`, and later lines are
// indented to the same width.
std::string wrap(std::string_view text, std::string_view prefix) {
  const std::size_t indent = prefix.size();
  std::string out;
  std::string line(prefix);
  while (!text.empty()) {
    std::size_t end = std::min(text.find(' '), text.size());
    std::string_view word = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.size() > indent && line.size() + 1 + word.size() > kWidth) {
      out += cat(line, "\n");
      line.assign(indent, ' ');
    }
    if (line.size() > indent) line += ' ';
    line += word;
  }
  return cat(out, line, "\n");
}

// Renders CommandSpec::details for a terminal.
std::string details_text(std::string_view details) {
  std::string out;
  for (const std::string_view line : lines_of(details)) {
    if (line.starts_with(kPreformatted)) {
      out += cat(line, "\n");
    } else if (line.starts_with(kListItem)) {
      out += wrap(line.substr(kListItem.size()), "  - ");
    } else {
      out += wrap(line, "");
    }
  }
  return out;
}

std::string flag_table(const std::vector<FlagSpec>& flags) {
  std::size_t width = 0;
  for (const FlagSpec& f : flags) width = std::max(width, flag_column(f).size());
  std::string out;
  for (const FlagSpec& f : flags) {
    std::string column = flag_column(f);
    column.resize(width + 3, ' ');
    out += wrap(flag_help(f), column);
  }
  return out;
}

// Lists the settings of `narad serve`, from the same table that parses them.
std::string settings_table() {
  std::string out =
      "\nSettings (key in the --config file, environment variable, default).\n'narad man' explains "
      "each of them.\n";
  for (const SettingInfo& setting : describe_settings()) {
    std::string path = setting.path;
    path.resize(std::max<std::size_t>(path.size() + 1, 40), ' ');
    std::string env = setting.env.empty() ? "-" : setting.env;
    env.resize(std::max<std::size_t>(env.size() + 1, 44), ' ');
    std::string_view otherwise =
        setting.default_value.empty() ? "-" : std::string_view(setting.default_value);
    out += cat("  ", path, env, otherwise, "\n");
  }
  return out;
}

// Returns the words that may follow a command: its subcommands and flags.
std::vector<std::string> completions_of(const CommandSpec& command) {
  std::vector<std::string> words;
  for (const CommandSpec& child : command.children) words.emplace_back(child.name);
  for (const FlagSpec& f : command.flags) words.push_back(cat("--", f.name));
  if (command.connects) {
    for (const FlagSpec& f : connection_flags()) words.push_back(cat("--", f.name));
  }
  if (command.name == "completion") words.insert(words.end(), {"bash", "zsh", "fish"});
  return words;
}

// One line per command: "  'topic add') words='--partitions ...' ;;".
std::string shell_cases() {
  std::string out;
  for_each_path(root_path(), [&](const CommandPath& path) {
    std::string text = path.text();
    std::string key = text == "narad" ? "" : text.substr(6);
    out += cat("    '", key, "') words='", joined(completions_of(path.leaf()), " "), "' ;;\n");
  });
  return out;
}

std::string bash_completion() {
  return cat(
      "# bash completion for narad: source this file, or install it as "
      "/usr/share/bash-completion/completions/narad\n"
      "_narad() {\n"
      "  local cur=${COMP_WORDS[COMP_CWORD]} path='' words='' i word\n"
      "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
      "    word=${COMP_WORDS[i]}\n"
      "    [[ $word == -* ]] || path=\"${path:+$path }$word\"\n"
      "  done\n"
      "  while :; do\n"
      "    case \"$path\" in\n",
      shell_cases(),
      "    esac\n"
      "    [[ -n $words || $path != *' '* ]] && break\n"
      "    path=${path% *}\n"
      "  done\n"
      "  COMPREPLY=($(compgen -W \"$words\" -- \"$cur\"))\n"
      "}\n"
      "complete -o default -F _narad narad\n");
}

std::string zsh_completion() {
  return cat("#compdef narad\nautoload -U +X bashcompinit && bashcompinit\n", bash_completion());
}

std::string fish_quoted(std::string_view text) {
  std::string out = "'";
  for (const char c : text) {
    if (c == '\'' || c == '\\') out += '\\';
    out += c;
  }
  return out + "'";
}

std::string fish_completion() {
  std::string out =
      "# fish completion for narad: install it as ~/.config/fish/completions/narad.fish\n";
  out += "complete -c narad -f\n";
  for_each_path(root_path(), [&](const CommandPath& path) {
    if (path.steps.size() == 1) return;
    const CommandSpec& command = path.leaf();
    std::string before;  // condition that matches the parent commands
    for (std::size_t i = 1; i + 1 < path.steps.size(); ++i) {
      before += cat(i == 1 ? "" : "; and ", "__fish_seen_subcommand_from ", path.steps[i]->name);
    }
    out += before.empty() ? cat("complete -c narad -n __fish_use_subcommand -a ", command.name)
                          : cat("complete -c narad -n '", before, "' -a ", command.name);
    out += cat(" -d ", fish_quoted(command.summary), "\n");
    const std::string inside =
        cat(before, before.empty() ? "" : "; and ", "__fish_seen_subcommand_from ", command.name);
    for (const std::string& word : completions_of(command)) {
      if (!word.starts_with("--")) continue;
      out += cat("complete -c narad -n '", inside, "' -l ", word.substr(2), "\n");
    }
  });
  return out;
}

}  // namespace

std::vector<std::string_view> lines_of(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    lines.push_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return lines;
}

std::string flag_column(const FlagSpec& f) {
  std::string out =
      f.short_name != 0 ? cat("  -", f.short_name, ", --", f.name) : cat("      --", f.name);
  if (f.kind != FlagKind::boolean) out += cat(' ', f.value_name);
  return out;
}

std::string flag_help(const FlagSpec& f) {
  bool no_default = f.kind == FlagKind::boolean || f.default_value.empty() ||
                    f.default_value == "0" || f.default_value == "-1";
  return no_default ? std::string(f.help) : cat(f.help, " (default: ", f.default_value, ")");
}

std::string usage_line(const CommandPath& path) {
  const CommandSpec& c = path.leaf();
  std::string line = path.text();
  if (c.run == nullptr) return cat(line, " COMMAND");
  if (!c.operands.empty()) line += cat(' ', c.operands);
  if (!c.flags.empty() || c.connects) line += " [flags]";
  return line;
}

std::string help_text(const CommandPath& path) {
  const CommandSpec& c = path.leaf();
  std::string out = cat(c.summary, ".\n\nUsage:\n  ", usage_line(path), "\n");
  if (!c.alias.empty()) out += cat("  (alias: ", c.alias, ")\n");
  if (!c.details.empty()) out += cat("\n", details_text(c.details));
  if (!c.children.empty()) {
    out += "\nCommands:\n";
    std::size_t width = 14;
    for (const CommandSpec& child : c.children) width = std::max(width, child.name.size() + 2);
    for (const CommandSpec& child : c.children) {
      std::string name(child.name);
      name.resize(width, ' ');
      out += cat("  ", name, child.summary, "\n");
    }
    out += cat("\nRun '", path.text(), " COMMAND --help' for details.\n");
  }
  if (!c.flags.empty()) out += cat("\nFlags:\n", flag_table(c.flags));
  if (c.connects) out += cat("\nConnection flags:\n", flag_table(connection_flags()));
  if (path.text() == "narad serve") out += settings_table();
  return out;
}

std::string completion_script(std::string_view shell) {
  if (shell == "bash") return bash_completion();
  if (shell == "zsh") return zsh_completion();
  if (shell == "fish") return fish_completion();
  return {};
}

namespace {

int help(const Arguments& args, Terminal& terminal) {
  CommandPath path = root_path();
  for (const std::string& word : args.operands()) {
    const CommandSpec* child = find_child(path.leaf(), word);
    if (child == nullptr) {
      terminal.err(cat("narad: unknown command \"", path.text(), " ", word, "\"\n"));
      return 1;
    }
    path.steps.push_back(child);
  }
  terminal.out(help_text(path));
  return 0;
}

int completion(const Arguments& args, Terminal& terminal) {
  std::string script = completion_script(args.operand(0));
  if (script.empty()) {
    terminal.err(
        cat("narad: unsupported shell \"", args.operand(0), "\": use bash, zsh or fish\n"));
    return 1;
  }
  terminal.out(script);
  return 0;
}

}  // namespace

CommandSpec help_command() {
  return {.name = "help",
          .operands = "[COMMAND...]",
          .operands_max = kAny,
          .summary = "Show help for a command",
          .run = help};
}

CommandSpec completion_command() {
  return {.name = "completion",
          .operands = "bash|zsh|fish",
          .operands_min = 1,
          .operands_max = 1,
          .summary = "Print a shell completion script",
          .details =
              "To enable completion in the current bash session:\n\n"
              "  source <(narad completion bash)",
          .run = completion};
}

}  // namespace narad::cli
