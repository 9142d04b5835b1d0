#pragma once
// Reads the operands and flags that name a message or say when it is due. Each function returns
// invalid_argument for a value that the server would refuse. Pure.
#include <chrono>
#include <optional>
#include <string_view>

#include "cmd/narad/parsing/parser.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"
#include "pkg/client/attributes.h"

namespace narad::cli {

Result<client::MessageId> message_id_from(std::string_view text);

// At most one of the two is set.
struct DueFlags {
  std::chrono::nanoseconds delay{0};
  std::optional<UnixMillis> deliver_at{};
};
// REQUIRES: the command has --delay and --deliver-at.
Result<DueFlags> read_due_flags(const Arguments& args);

}  // namespace narad::cli
