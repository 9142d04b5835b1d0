#pragma once
// Derives the options of internal/cluster from a node's configuration. Every interval follows from
// a few settings, in the same proportions as the defaults. Pure.
#include "internal/cluster/membership.h"
#include "internal/cluster/operations.h"
#include "internal/config/config.h"

namespace narad::node {

cluster::BalancerOptions balancer_options(const Config& config);
cluster::OperationsOptions operations_options(const Config& config);
cluster::MembershipOptions membership_options(const Config& config);

}  // namespace narad::node
