#pragma once
// Derives the options of internal/cluster/membership from a node's configuration. Every interval
// follows from a few settings, in the same proportions as the defaults. Pure.
#include "internal/cluster/membership/membership.h"
#include "internal/cluster/membership/operations.h"
#include "internal/core/config/config.h"

namespace narad::node {

cluster::BalancerOptions balancer_options(const Config& config);
cluster::OperationsOptions operations_options(const Config& config);
cluster::MembershipOptions membership_options(const Config& config);

}  // namespace narad::node
