#pragma once
// The questions that `topic edit` and `topic rm` ask before unsettled messages are deleted. The
// topic is the session's first operand.
#include <string>

#include "cmd/narad/common/loss_consent.h"
#include "cmd/narad/common/session.h"

namespace narad::cli {

// Sends the PATCH as a dry run.
Task<Result<client::Answer>> dry_run_edit(Session& s, std::string target, std::string body);

// Fails unless a PATCH may go on. If it has --retention, and its dry run says that unsettled
// messages would expire, or may, it needs the consent. The arguments outlive the task.
Task<Result<void>> confirm_retention(Session& s, LossConsent& consent, std::string target,
                                     std::string body);

// Returns the question of `topic rm`, with the server and the count of unsettled messages.
Task<std::string> deletion_question(Session& s);

}  // namespace narad::cli
