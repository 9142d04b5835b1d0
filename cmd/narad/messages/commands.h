#pragma once
// The commands that produce and read messages, and the limits of their flags.
#include <cstdint>

#include "cmd/narad/spec.h"

namespace narad::cli {

inline constexpr std::int64_t kCountMax = 1'000'000'000'000;
inline constexpr std::int64_t kRateMax = 1'000'000'000;
// Scripts may pass -1 for a partition or an offset; it means the same as omitting the flag.
inline constexpr std::int64_t kNone = -1;

CommandSpec pub_command();
CommandSpec sub_command();
CommandSpec replay_command();
CommandSpec bench_command();

}  // namespace narad::cli
