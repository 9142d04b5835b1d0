#pragma once
// The questions that `topic edit` and `topic rm` ask before unsettled messages are deleted. The
// topic is the session's first operand.
#include <string>

#include "cmd/narad/common/session.h"

namespace narad::cli {

// Sends the PATCH as a dry run.
Task<Result<client::Answer>> dry_run_edit(Session& s, std::string target, std::string body);

// Returns whether to go on with a PATCH that has --retention. It asks only if unsettled messages
// will expire, or if that is unknown.
Task<bool> confirm_retention(Session& s, std::string target, std::string body);

// Returns the question of `topic rm`, with the server and the count of unsettled messages.
Task<std::string> deletion_question(Session& s);

}  // namespace narad::cli
