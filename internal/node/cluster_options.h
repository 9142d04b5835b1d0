#pragma once
// Derives the options of membership and the balancer from a node's configuration. Every interval
// follows from a few settings, in the same proportions as the defaults. Pure.
#include "internal/cluster/membership/membership.h"
#include "internal/core/config/config.h"
#include "internal/placement/balancer/operations.h"

namespace narad::node {

placement::BalancerOptions balancer_options(const Config& config);
placement::OperationsOptions operations_options(const Config& config);
cluster::MembershipOptions membership_options(const Config& config);

}  // namespace narad::node
