#include "cmd/narad/e2e/manual_page_for_test.h"

#include <gtest/gtest.h>

#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

std::vector<std::string> tour_blocks(const std::string& text) {
  constexpr std::string_view kOpen = "```sh tour\n";
  std::vector<std::string> blocks;
  std::size_t at = 0;
  while ((at = text.find(kOpen, at)) != std::string::npos) {
    at += kOpen.size();
    std::size_t end = text.find("```", at);
    blocks.push_back(text.substr(at, end - at));
    at = end;
  }
  return blocks;
}

std::string replaced(std::string text, std::string_view from, std::string_view to) {
  for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size()) {
    text.replace(at, from.size(), to);
  }
  return text;
}

}  // namespace

Ran run_page(const std::string& page, const PageOptions& page_options) {
  const std::vector<std::string> blocks = tour_blocks(read_text(page));
  EXPECT_FALSE(blocks.empty()) << page << " has no `sh tour` block";
  const TempDir directory;
  std::string script =
      "set -eum\ntrap 'kill -9 $(jobs -p) 2>/dev/null || true' EXIT\n"
      "export PATH=\"$PWD/build/release/cmd/narad:$PATH\"\n";
  script += page_options.setup + "\n";
  for (const std::string& block : blocks) script += block;
  // Ports are first replaced by variables, so that no replacement changes an earlier one's digits.
  // Each node's number is the last digit of its ports.
  script = replaced(script, "7942", "${single}");
  for (const std::string n : {"$n", "1", "2", "3", "4"}) {
    script = replaced(script, "795" + n, "${cluster[" + n + "]}");
    script = replaced(script, "796" + n, "${http[" + n + "]}");
  }
  const std::vector<std::uint16_t> ports = free_ports(9);
  const std::string port = cat(ports.back());
  // Some of the tour's URLs are in single quotes, where a variable is not expanded.
  script = replaced(script, "${single}", port);
  for (std::size_t n = 1; n <= 4; ++n) {
    script = cat("cluster[", n, "]=", ports[n - 1], " http[", n, "]=", ports[n + 3], "\n", script);
  }
  script = replaced(script, "/tmp/narad-tour", directory / "data");
  script = replaced(script, "$PWD/build/release", build_directory());
  ChildOptions options;
  options.env["HOME"] = directory.path();
  options.env["NARAD_ADDR"] = "http://127.0.0.1:" + port;
  options.env["NARAD_MOVES_MAX_DISK_PERCENT"] = "100";
  for (const auto& [name, value] : page_options.env) options.env[name] = value;
  return run({"/usr/bin/env", "bash", "-c", script}, options, std::chrono::seconds(120));
}

}  // namespace narad::e2e
