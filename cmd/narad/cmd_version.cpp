#include "cmd/narad/cmd_version.h"

#include "cmd/narad/common/flags.h"
#include "cmd/narad/common/terminal.h"
#include "cmd/narad/parsing/parser.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::cli {
namespace {

int version(const Arguments& args, Terminal& terminal) {
  if (args.text("output") == "json") {
    json::Writer w;
    w.begin_object().member("version", version_text()).member("commit", build_commit());
    terminal.out(w.end_object().take() + '\n');
    return 0;
  }
  terminal.out(cat("narad ", version_text(), " (commit ", build_commit(), ")\n"));
  return 0;
}

}  // namespace

std::string version_text() { return NARAD_VERSION; }

CommandSpec version_command() {
  return {.name = "version",
          .summary = "Print the version, and the commit that it was built from",
          .flags = {kTextOutput},
          .run = version};
}

}  // namespace narad::cli
