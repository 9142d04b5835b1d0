#pragma once
// Helpers for tests of whole nodes: one function for each client or operator action.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "internal/testing/nodetest/cluster_for_test.h"
#include "pkg/seglog/names.h"

namespace narad::node {

Config lone_config();

// Boots node 1 without peers, and answers whether it started.
bool start_alone(Cluster& c, const Config& config = lone_config(),
                 const NodeOptions& options = Running::options());

void boot_member(Cluster& c, int i, const NodeOptions& options);

bool start_three(Cluster& c, const NodeOptions& options = Running::options());

NodeOptions with_small_segments();

// Produces `count` distinct payloads through node 1, and lets them reach the partition.
std::set<std::string> produce_some(Cluster& c, const Topic& topic, std::uint32_t partition,
                                   int count);

Result<std::vector<api::LeasedMessage>> consume_once(Cluster& c, int node, const Topic& topic,
                                                     std::uint32_t* unavailable = nullptr);

// Consumes and acks until nothing comes; answers the payloads.
std::set<std::string> consume_all(Cluster& c, int node, const Topic& topic);

// The number of the node that owns a partition, as node 1 sees it.
int owner_of(Cluster& c, const Topic& topic, std::uint32_t partition = 0);

void order_move(Cluster& c, const Topic& topic, int to);

// Moves partition 0, and returns as soon as its new owner shows.
bool move_to(Cluster& c, const Topic& topic, int to);

// The segment files of a machine whose path contains `part`, in order.
std::vector<std::string> segments_in(sim::Machine& machine, std::string_view part);

bool has_trouble(Cluster& c, int node, std::string_view prefix);

}  // namespace narad::node
