#pragma once
// What `narad cluster doctor` reads and prints. Pure.
#include <string>
#include <vector>

#include "internal/operations/findings/findings.h"
#include "pkg/base/result.h"

namespace narad::cli::doctor {

using findings::Facts;
using findings::Finding;

// Reads the response of GET /v1/cluster/findings.
Result<std::vector<Finding>> read_findings(std::string body);
std::string findings_text(const std::vector<Finding>& findings);

// Releases before 0.13.0 lack that route. These add the responses of GET
// /v1/cluster/members?detail=1 and /v1/cluster/disks to `facts`.
Result<void> read_member_facts(std::string body, Facts& facts);
Result<void> read_disk_facts(std::string body, Facts& facts);

}  // namespace narad::cli::doctor
