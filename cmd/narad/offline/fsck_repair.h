#pragma once
// The part of `narad fsck` that changes data: --repair and --undo.
#include <optional>

#include "cmd/narad/common/terminal.h"
#include "cmd/narad/parsing/parser.h"
#include "internal/offline/fsck/report.h"

namespace narad::cli {

struct RepairOutcome {
  std::optional<int> exit;  // if set, the command ends with this status and runs no check
  bool repaired = false;
  fsck::Report obstacles{};  // the problems that the repair has left
};

// Does what --repair or --undo asks for, and nothing if neither is given. Call it before the check,
// and before any thread starts, because it may change the user of the process.
RepairOutcome repair_or_undo(const Arguments& args, Terminal& terminal);

}  // namespace narad::cli
