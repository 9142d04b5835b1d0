#pragma once
// What `narad cluster doctor` reads and prints. Pure.
#include <string>
#include <vector>

#include "internal/operations/findings/findings.h"
#include "pkg/base/result.h"

namespace narad::cli::doctor {

using findings::Finding;

// Reads the response of GET /v1/cluster/findings.
Result<std::vector<Finding>> read_findings(std::string body);
std::string findings_text(const std::vector<Finding>& findings);

}  // namespace narad::cli::doctor
