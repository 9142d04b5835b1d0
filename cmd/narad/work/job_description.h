#pragma once
// Describes a message to its job: in variables and a file for a command, and in header fields for
// an application. No message can make the start of a job fail, or add a variable or a field. Pure.
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/result.h"
#include "pkg/client/types.h"
#include "pkg/http/message.h"

namespace narad::cli::work {

inline constexpr std::string_view kJobVariablePrefix = "NARAD_JOB_";

// Returns the variables as NAME=value, without the two that name files.
std::vector<std::string> job_variables(const client::Received& message);
// Returns the message as a consume shows it, without its payload and its receipt handle.
std::string job_file_text(const client::Received& message);
// Fails with too_large if the key and the headers exceed what web servers commonly accept.
Result<http::Headers> job_fields(const client::Received& message);

}  // namespace narad::cli::work
