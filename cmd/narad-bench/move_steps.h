#pragma once
// The steps of a benchmark that fills partitions and moves them. All calls block, and throw
// std::runtime_error if the cluster does not do what they ask.
#include <string>
#include <vector>

#include "cmd/narad/e2e/cluster.h"

namespace narad::e2e {

[[noreturn]] void fail(const std::string& what);
Answer must(std::optional<Answer> answer, int status, const std::string& what);

// Starts the cluster, and creates the topic "t" with three copies that are in sync. `fields` are as
// for create_with_copies().
void start_replicated_queue(Cluster& cluster, const std::string& fields);

// Reads what the nodes print, so that none of them blocks on its output.
void drain_output(Cluster& cluster);

std::vector<std::uint16_t> ports_of(Cluster& cluster);
std::vector<pid_t> pids_of(Cluster& cluster);
std::size_t index_of(const Cluster& cluster, std::string_view id);
// Returns the owner of each partition, as node `asked` knows it.
std::vector<std::size_t> owners(Cluster& cluster, const std::string& topic, std::size_t asked = 0);

// Starts a move, and returns its id.
std::int64_t order(Http& http, const std::string& topic, std::size_t partition, std::size_t to);
bool moved(Http& http, std::int64_t id);
// Each poll makes the nodes ask each other for reports, so poll seldom beside a latency
// measurement.
void await_moved(Cluster& cluster, Http& http, std::int64_t id, Duration limit,
                 Duration look_every = std::chrono::milliseconds(5));

// Returns the sum of the topic's high watermarks, or 0 if the node does not respond.
std::int64_t stored(std::uint16_t port, const std::string& topic);
// Waits until the topic's partitions have that many records.
void await_handed_over(Cluster& cluster, const std::string& topic, std::int64_t records);
// Produces `mib` MiB through the node, and waits until the partitions have it.
void put(Cluster& cluster, const std::string& topic, std::uint64_t mib, std::size_t through);

}  // namespace narad::e2e
