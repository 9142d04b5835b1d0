#include "cmd/narad/cmd_version.h"

#include "cmd/narad/common/terminal.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

int version(const Arguments&, Terminal& terminal) {
  terminal.out(cat("narad ", version_text(), " (commit ", build_commit(), ")\n"));
  return 0;
}

}  // namespace

std::string version_text() { return NARAD_VERSION; }

CommandSpec version_command() {
  return {.name = "version",
          .summary = "Print the version, and the commit that it was built from",
          .run = version};
}

}  // namespace narad::cli
