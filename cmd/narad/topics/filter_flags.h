#pragma once
// The flags with which `topic peek`, `topic causes` and `topic redrive` select messages.
#include <vector>

#include "cmd/narad/parsing/parser.h"
#include "pkg/client/queues.h"

namespace narad::cli {

// Returns those flags, followed by `others`.
std::vector<FlagSpec> with_filter_flags(std::vector<FlagSpec> others);
// Refuses an empty value, as from an unset shell variable, because it would select everything.
Result<client::MessageFilter> read_filter_flags(const Arguments& args);

}  // namespace narad::cli
