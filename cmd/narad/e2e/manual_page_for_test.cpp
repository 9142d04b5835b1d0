#include "cmd/narad/e2e/manual_page_for_test.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <sstream>
#include <utility>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/shown_output_for_test.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

std::string replaced(std::string text, std::string_view from, std::string_view to) {
  for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size()) {
    text.replace(at, from.size(), to);
  }
  return text;
}

// A script prints "\1PLACE\2SHOWN\3" before the commands whose output a page shows, and "\4" after
// them, to both of its streams.
std::string with_shown_output(const std::string& commands, const std::string& place,
                              const std::string& shown) {
  return cat("printf '\\1%s\\2%s\\3' ", place, " '", replaced(shown, "'", R"('\'')"),
             "'; printf '\\3' >&2\n", commands, "printf '\\4'; printf '\\4' >&2\n");
}

// Returns the text between the first pair of these marks, and removes the marks.
std::string unmark(std::string& text, char open, char close) {
  const std::size_t from = text.find(open), to = text.find(close, from);
  if (to == std::string::npos) return "";
  text.erase(to, 1).erase(from, 1);
  return text.substr(from, to - from - 1);
}

void check_shown_output(Ran& ran) {
  while (ran.out.find('\4') != std::string::npos) {
    const std::size_t from = ran.out.find('\1'), middle = ran.out.find('\2', from);
    const std::size_t to = ran.out.find('\3', middle);
    ASSERT_NE(to, std::string::npos) << ran.out;
    const std::string place = ran.out.substr(from + 1, middle - from - 1);
    const std::string shown = ran.out.substr(middle + 1, to - middle - 1);
    ran.out.erase(from, to - from);
    const std::string out = unmark(ran.out, '\3', '\4'), err = unmark(ran.err, '\3', '\4');
    const auto line = shown.empty() ? "(nothing)" : first_line_not_printed(shown, out, err);
    EXPECT_FALSE(line) << place << " shows\n"
                       << line.value_or("") << "\nbut its commands printed\n"
                       << out << err;
  }
}

Ran run_script(const std::string& commands, std::map<std::string, std::string> env) {
  const TempDir directory;
  // Each job is a process group, which also has the node if a shell function started it.
  const std::string script =
      "set -eum\ntrap 'for j in $(jobs -p); do kill -9 -$j || true; done 2>/dev/null' EXIT\n" +
      cat("export PATH=\"", build_directory(), "/cmd/narad:$PATH\"\n") +
      replaced(commands, "/tmp/narad-tour", directory / "data");
  env.try_emplace("HOME", directory.path());
  env.try_emplace("NARAD_MOVES_MAX_DISK_PERCENT", "100");
  ChildOptions options;
  options.env.insert(env.begin(), env.end());
  Ran ran = run({"/usr/bin/env", "bash", "-c", script}, options, std::chrono::seconds(180));
  check_shown_output(ran);
  return ran;
}

}  // namespace

std::string commands_of(const std::string& page, const std::vector<std::string>& sections) {
  std::istringstream text(read_text(page));
  std::string commands;
  std::string heading;
  std::set<std::string> found;
  std::string fence;  // of the block that is being read
  std::string block;
  std::string pending;  // the last commands, which an output block may still follow
  int number = 0;
  for (std::string line; std::getline(text, line);) {
    ++number;
    if (fence.empty()) {
      if (line.starts_with("```")) fence = line;
      if (line.starts_with('#')) heading = line.substr(line.find(' ') + 1);
    } else if (!line.starts_with("```")) {
      block += line + "\n";
    } else {
      const bool wanted = sections.empty() || std::ranges::count(sections, heading) > 0;
      if (fence == "```text output" && wanted) {
        EXPECT_FALSE(pending.empty()) << page << ":" << number << " follows no `sh tour` block";
        pending = with_shown_output(pending, cat(page, ':', number), block);
      }
      commands += std::exchange(pending, "");
      if (fence == "```sh tour" && wanted) {
        found.insert(heading);
        pending = block;
      }
      fence.clear();
      block.clear();
    }
  }
  commands += pending;
  EXPECT_FALSE(commands.empty()) << page << " has no `sh tour` block";
  for (const std::string& section : sections) {
    EXPECT_TRUE(found.contains(section)) << page << " has no `sh tour` block under " << section;
  }
  return commands;
}

Ran run_with_own_addresses(const std::string& script,
                           const std::map<std::string, std::string>& env) {
  // No other test gets this port, so none gets this network.
  const std::uint16_t port = free_ports(1).front();
  return run_script(replaced(script, "127.0.0.", cat("127.", port / 256, ".", port % 256, ".")),
                    env);
}

Ran run_on_manual_cluster(const std::string& page, const PageOptions& options) {
  return run_with_own_addresses(cat(commands_of("docs/getting-started.md", {"Start a cluster"}),
                                    options.setup, "\n", commands_of(page, options.sections)),
                                options.env);
}

Ran run_with_own_ports(std::string script, const std::map<std::string, std::string>& env) {
  // Ports are first replaced by variables, so that no replacement changes an earlier one's digits.
  // Each node's number is the last digit of its ports.
  script = replaced(script, "7942", "${single}");
  for (const std::string n : {"$n", "1", "2", "3", "4"}) {
    script = replaced(script, "795" + n, "${cluster[" + n + "]}");
    script = replaced(script, "796" + n, "${http[" + n + "]}");
  }
  const std::vector<std::uint16_t> ports = free_ports(9);
  const std::string port = cat(ports.back());
  // Some URLs are in single quotes, where a variable is not expanded.
  script = replaced(script, "${single}", port);
  std::string prologue =
      "api() { curl -sS --fail-with-body -H 'X-Narad-Client: e2e' \"$NARAD_ADDR$1\" \"${@:2}\"; "
      "}\n";
  for (std::size_t n = 1; n <= 4; ++n) {
    prologue += cat("cluster[", n, "]=", ports[n - 1], " http[", n, "]=", ports[n + 3], "\n");
  }
  std::map<std::string, std::string> variables = env;
  variables.try_emplace("NARAD_ADDR", "http://127.0.0.1:" + port);
  return run_script(prologue + script, std::move(variables));
}

Ran run_page(const std::string& page, const PageOptions& options) {
  return run_with_own_ports(cat(options.setup, "\n", commands_of(page, options.sections)),
                            options.env);
}

}  // namespace narad::e2e
