#pragma once
// The commands that work on the files of a stopped node.
#include "cmd/narad/spec.h"

namespace narad::cli {

CommandSpec fsck_group();
CommandSpec fsck_dump_command();
CommandSpec fsck_diff_command();
CommandSpec fsck_salvage_command();
CommandSpec recover_group();

}  // namespace narad::cli
