// Generates the manual pages from the tables of commands and settings.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>

#include "cmd/narad/cmd_version.h"
#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/terminal.h"
#include "cmd/narad/parsing/commands.h"
#include "cmd/narad/parsing/help_parts.h"
#include "cmd/narad/parsing/parser.h"
#include "internal/core/config/config.h"
#include "internal/core/config/meanings.h"

namespace narad::cli {
namespace {

// Escapes one line of text for roff: backslashes, hyphens, apostrophes and a leading period.
std::string roff(std::string_view text) {
  std::string out;
  for (char c : text) {
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else if (c == '\'') {
      out += "\\(aq";
    } else {
      out += c;
    }
  }
  if (out.starts_with('.')) out.insert(0, "\\&");
  return out;
}

// Renders CommandSpec::details as roff.
std::string roff_details(std::string_view details) {
  std::string out;
  bool preformatted = false;
  for (const std::string_view line : lines_of(details)) {
    if (line.starts_with(kPreformatted) != preformatted) {
      preformatted = !preformatted;
      out += preformatted ? ".PP\n.RS 4\n.nf\n" : ".fi\n.RE\n";
    }
    if (preformatted) {
      out += cat(roff(line.substr(kPreformatted.size())), "\n");
    } else if (line.starts_with(kListItem)) {
      out += cat(".IP \\(bu 2\n", roff(line.substr(kListItem.size())), "\n");
    } else if (!line.empty()) {
      out += cat(".PP\n", roff(line), "\n");
    }
  }
  if (preformatted) out += ".fi\n.RE\n";
  return out;
}

std::string roff_flags(const std::vector<FlagSpec>& flags) {
  std::string out;
  for (const FlagSpec& f : flags) {
    std::string column = flag_column(f);
    out += cat(".TP 7\n.B ", roff(column.substr(column.find('-'))), "\n", roff(flag_help(f)), "\n");
  }
  return out;
}

std::string roff_settings() {
  std::string out;
  for (const SettingInfo& setting : describe_settings()) {
    out += cat(".TP\n.B ", roff(setting.path), "\n");
    if (!setting.env.empty()) out += cat(roff(setting.env), "; ");
    out += cat("default ", setting.default_value.empty() ? "empty" : roff(setting.default_value),
               "\n.br\n", roff(setting.meaning), "\n");
  }
  return out;
}

// Returns a name such as "narad-topic-add".
std::string page_name(const CommandPath& path) {
  std::string name = path.text();
  std::ranges::replace(name, ' ', '-');
  return name;
}

std::string page_heading(std::string_view name, int section, std::string_view summary) {
  return cat(".TH ", roff(name), " ", section, " \"\" \"Narad ", version_text(),
             "\"\n.ad l\n.SH NAME\n", roff(name), " \\- ", roff(summary), "\n");
}

std::string command_page(const CommandPath& path) {
  const CommandSpec& c = path.leaf();
  std::string out = page_heading(page_name(path), 1, c.summary);
  out += cat(".SH SYNOPSIS\n", roff(usage_line(path)), "\n.SH DESCRIPTION\n", roff(c.summary),
             ".\n", roff_details(c.details));
  if (!c.children.empty()) out += ".SH COMMANDS\n";
  for (const CommandSpec& child : c.children) {
    out += cat(".TP\n.BR ", roff(cat(page_name(path), "-", child.name)), " (1)\n",
               roff(child.summary), ".\n");
  }
  if (!c.flags.empty()) out += cat(".SH OPTIONS\n", roff_flags(c.flags));
  if (c.connects) out += cat(".SH CONNECTION\n", roff_flags(connection_flags()));
  out += ".SH SEE ALSO\n";
  for (CommandPath parent = path; parent.steps.size() > 1;) {
    parent.steps.pop_back();
    out += cat(".BR ", roff(page_name(parent)), " (1),\n");
  }
  return out + ".BR narad.json (5)\n";
}

std::string configuration_page() {
  constexpr std::string_view kDescription =
      "A node reads its settings from the defaults, this file, environment variables and flags. "
      "Each source overrides "
      "the ones before it. The file is JSON in UTF-8, and may have // and /* */ comments and "
      "trailing commas. "
      "The setting http.addr is written like this:\n\n"
      "  {\"http\": {\"addr\": \"127.0.0.1:7942\"}}\n\n"
      "Durations are written like 500ms, 10s, 1h30m, 7d or 2w, and sizes as numbers of bytes. "
      "Lists are arrays in the file, and comma-separated in a variable. Changes take effect at the "
      "next start, except that "
      "SIGHUP reloads log.level "
      "and the TLS certificates.\n\n"
      "The file holds no secrets. Name files for them in cluster.secret_file and "
      "security.admin_password_file, or set "
      "NARAD_CLUSTER_SECRET, NARAD_ADMIN_PASSWORD and NARAD_ACCESS_KEY_SECRET.";
  return cat(page_heading("narad.json", 5, "configuration file of a Narad node"),
             ".SH SYNOPSIS\n.I /etc/narad/narad.json\n.SH DESCRIPTION\n",
             roff_details(kDescription),
             ".SH SETTINGS\nEach entry gives the key, the environment variable, the default and "
             "the meaning.\n",
             roff_settings(),
             ".SH SEE ALSO\n.BR narad\\-config (1),\n.BR narad\\-serve (1),\n.BR narad (1)\n");
}

// Returns the text of every page, by its path below a directory such as /usr/share/man.
std::map<std::string, std::string> all_pages() {
  std::map<std::string, std::string> pages = {{"man1/narad.1", manual_page()},
                                              {"man5/narad.json.5", configuration_page()}};
  for_each_path(root_path(), [&](const CommandPath& path) {
    if (path.steps.size() > 1) pages[cat("man1/", page_name(path), ".1")] = command_page(path);
  });
  return pages;
}

}  // namespace

std::string manual_page() {
  std::string out = ".TH NARAD 1\n.SH NAME\nnarad \\- message broker and command\\-line client\n";
  out += ".SH SYNOPSIS\n.B narad\n.I COMMAND\n[flags]\n";
  out += cat(".SH DESCRIPTION\n", roff_details(root_command().details));
  out += ".SH CONNECTION\nCommands that connect to a broker accept these flags:\n";
  out += roff_flags(connection_flags());
  out += ".SH COMMANDS\n";
  for_each_path(root_path(), [&](const CommandPath& path) {
    const CommandSpec& c = path.leaf();
    if (&c == &root_command() || (c.run == nullptr && c.details.empty())) return;
    out += cat(".SS ", roff(usage_line(path)), "\n", roff(c.summary), ".\n");
    out += cat(roff_details(c.details), roff_flags(c.flags));
  });
  out +=
      ".SH EXIT STATUS\n"
      "Most commands exit 0 on success and 1 on any failure, including a usage error.\n"
      "The\n.BR cluster ,\n.BR config ,\n.BR recover ,\n.B serve\nand\n.B fsck\n"
      "commands have further exit codes, which their sections above list.\n";
  out +=
      ".SH SETTINGS\nThese settings configure\n.BR \"narad serve\" .\n"
      "Each entry gives the key in the \\-\\-config file, the environment variable, the "
      "default and the meaning.\n";
  out += roff_settings();
  out += ".SH FILES\n.TP\n.I ~/.config/narad/contexts.json\nSaved connections (contexts).\n";
  out +=
      ".SH SEE ALSO\n.BR narad.json (5),\nand a page for each command, such as\n.BR "
      "narad\\-cluster\\-moves (1).\n";
  return out;
}

namespace {

int man(const Arguments& args, Terminal& terminal) {
  const std::filesystem::path directory = args.text("dir");
  if (directory.empty()) {
    terminal.out(manual_page());
    return 0;
  }
  for (const auto& [name, text] : all_pages()) {
    const std::filesystem::path path = directory / name;
    std::error_code ec;
    std::filesystem::create_directories(path.parent_path(), ec);
    if (!ec && std::ofstream(path, std::ios::binary) << text << std::flush) continue;
    terminal.err(
        cat("narad: ", Error::system(ec ? ec.value() : errno, cat("write ", path.string())).text(),
            "\n"));
    return 1;
  }
  return 0;
}

}  // namespace

CommandSpec man_command() {
  using enum FlagKind;
  return {.name = "man",
          .summary = "Print the manual page in roff format",
          .details =
              "To read it:\n\n"
              "  narad man | man -l -",
          .flags = {{"dir", 0, text, "", "DIR",
                     "instead, write narad.1, one page for each command, and narad.json.5 into the "
                     "subdirectories man1 and man5 of DIR"}},
          .run = man};
}

}  // namespace narad::cli
