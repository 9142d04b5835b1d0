#pragma once
// The flags and limits that several command families share.
#include <cstdint>
#include <vector>

#include "cmd/narad/spec.h"

namespace narad::cli {

inline constexpr std::size_t kAny = 1'000'000;  // as CommandSpec::operands_max
inline constexpr std::int64_t kPartitionMax = INT32_MAX;

inline constexpr FlagSpec kTextOutput = {"output", 'o',         FlagKind::choice,
                                         "text",   "text|json", "output format"};

inline constexpr FlagSpec kJsonOutput = {"output", 'o',         FlagKind::choice,
                                         "json",   "text|json", "output format"};

inline constexpr FlagSpec kYes = {"yes",   'y', FlagKind::boolean,
                                  "false", "",  "do not ask for confirmation"};
inline constexpr FlagSpec kForceAsYes = {"force", 'f', FlagKind::boolean,
                                         "false", "",  "the same as --yes"};

inline constexpr FlagSpec kOutput = {
    "output", 'o',         FlagKind::choice,
    "",       "text|json", "output format (default: text on a terminal, otherwise json)"};

inline constexpr FlagSpec kPasswordStdin = {
    "password-stdin", 0,  FlagKind::boolean,
    "false",          "", "read the password from the first line of standard input"};
inline constexpr FlagSpec kPasswordFile = {
    "password-file", 0, FlagKind::text, "", "FILE", "read the password from this file"};

// Returns the flags of every command that connects to a broker: --server, --user, --password,
// --ctx, --cafile and --timeout.
const std::vector<FlagSpec>& connection_flags();

}  // namespace narad::cli
