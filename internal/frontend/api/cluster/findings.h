#pragma once
// The facts that other routes contribute to GET /v1/cluster/findings.
#include "internal/frontend/api/routes.h"
#include "internal/operations/findings/findings.h"

namespace narad::api {

// cluster.cpp
Task<std::vector<findings::MemberFacts>> collect_member_facts(Context& context);
// disks.cpp
Task<std::vector<findings::DiskFacts>> collect_disk_facts(Context& context);
// topics/backlog.cpp
Task<std::vector<findings::QueueFacts>> collect_queue_facts(Context& context);

}  // namespace narad::api
