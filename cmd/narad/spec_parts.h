#pragma once
// The parts of the command table (spec.h) that are defined outside spec.cpp, and the flags and
// limits that they share.
#include "cmd/narad/spec.h"

namespace narad::cli {

inline constexpr std::size_t kAny = 1'000'000;
inline constexpr std::int64_t kPartitionMax = INT32_MAX;

inline constexpr FlagSpec kTextOutput = {"output", 'o',         FlagKind::choice,
                                         "text",   "text|json", "output format"};

inline constexpr FlagSpec kOutput = {
    "output", 'o',         FlagKind::choice,
    "",       "text|json", "output format (default: text on a terminal, otherwise json)"};

CommandSpec config_group();
CommandSpec moves_group();
CommandSpec moves_promote_command();
CommandSpec plan_group();
CommandSpec pin_command();
CommandSpec unpin_command();
CommandSpec decommission_command();
CommandSpec safe_to_stop_command();
CommandSpec disks_command();
CommandSpec quarantine_command();
CommandSpec reset_partition_command();
CommandSpec fsck_group();
CommandSpec fsck_dump_command();
CommandSpec fsck_diff_command();
CommandSpec fsck_salvage_command();
CommandSpec recover_group();

}  // namespace narad::cli
