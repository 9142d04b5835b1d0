#pragma once
// `narad pub --lines`: sends a file or standard input as one message per line.
#include "cmd/narad/common/session.h"

namespace narad::cli {

// Sends the lines in order, one batch at a time, and stops at the first one that fails. It always
// reports which lines were accepted. Returns the exit status.
Task<Result<int>> pub_lines(Session& session, client::ProduceOptions options);
// Prints the result of `narad pub` as JSON, if that was asked for. `id` may be empty.
void print_accepted(Session& s, std::uint64_t messages, std::string_view id,
                    bool duplicate = false);

}  // namespace narad::cli
