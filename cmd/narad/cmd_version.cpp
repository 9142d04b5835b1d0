#include "cmd/narad/cmd_version.h"

#include <ranges>

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/terminal.h"
#include "cmd/narad/parsing/parser.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

void write_libraries(json::Writer& w) {
  w.key("libraries").begin_array();
  for (const auto part : std::views::split(std::string_view(linked_libraries()), '\n')) {
    const std::string_view line(part.begin(), part.end());
    const std::size_t space = line.find(' ');
    if (space == std::string_view::npos) continue;
    w.begin_object().member("name", line.substr(0, space));
    w.member("version", line.substr(space + 1)).end_object();
  }
  w.end_array();
}

int version(const Arguments& args, Terminal& terminal) {
  if (args.text("output") == "json") {
    json::Writer w;
    w.begin_object().member("version", version_text()).member("commit", build_commit());
    if (args.flag("verbose")) write_libraries(w);
    terminal.out(w.end_object().take() + '\n');
    return 0;
  }
  terminal.out(cat("narad ", version_text(), " (commit ", build_commit(), ")\n"));
  if (args.flag("verbose")) terminal.out(linked_libraries());
  return 0;
}

}  // namespace

std::string version_text() { return NARAD_VERSION; }

CommandSpec version_command() {
  return {
      .name = "version",
      .summary = "Print the version, and the commit that it was built from",
      .flags =
          {{"verbose", 0, FlagKind::boolean, "false", "",
            "also list the libraries in the binary, with the versions of their source packages"},
           kTextOutput},
      .run = version};
}

}  // namespace narad::cli
