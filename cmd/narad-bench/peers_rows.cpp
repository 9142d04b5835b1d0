#include "cmd/narad-bench/peers_rows.h"

#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

Workload on_cluster(Workload workload, int partitions = 6) {
  workload.nodes = 3;
  workload.partitions = partitions;
  return workload;
}

// Replicated topics exist from release 0.8.0.
bool has_replication(std::string_view version) {
  if (!version.starts_with("0.")) return true;
  version.remove_prefix(2);
  return parse_number<int>(version.substr(0, version.find('.'))).value_or(0) >= 8;
}

}  // namespace

std::vector<Case> all_cases() {
  using enum Workload::Kind;
  using Promise = Workload::Promise;
  constexpr Unit kRate = Unit::messages_per_second;
  return {
      {"produce", {produce, 64, 1}, {"Produce, 64 connections", kRate, kRedis, 1.15}},
      {"latency", {latency, 1, 1}, {"Produce, 1 connection, p50", Unit::p50_ms, kRedis, 1}},
      {"batch", {produce, 16, 100}, {"Produce, batches of 100", kRate, kRedis, 3}},
      {"consume", {consume, 3, 100}, {"Consume and ack, batches of 100", kRate, kBaseline, 2}},
      {"flow", {flow, 64, 1}, {"Produce, consume and ack, single calls", kRate, kBaseline, 1.5}},
      {"loop",
       {produce, 64, 1, true},
       {"CPU of the broker's thread per produce, 2 I/O threads", Unit::main_thread_us, kNoIoThreads,
        0.5},
       "2"},
      {"threads", {produce, 64, 1}, {"Produce, default I/O threads", kRate, kNoIoThreads, 1}},
      {"cluster-produce",
       on_cluster({produce, 64, 1}),
       {"Three nodes: produce, 64 connections", kRate, kNats, 1.5}},
      {"cluster-latency",
       on_cluster({latency, 1, 1}),
       {"Three nodes: produce, 1 connection, p50", Unit::p50_ms, kNats, 0.5}},
      {"cluster-batch",
       on_cluster({produce, 16, 100}),
       {"Three nodes: produce, batches of 100", kRate, kNats, 3}},
      {"cluster-flow",
       on_cluster({flow, 64, 1}),
       {"Three nodes: produce, consume and ack", kRate, kNats}},
      {"cluster-failover",
       on_cluster({failover}),
       {"Three nodes: failover after SIGKILL", Unit::elapsed_ms, kNats}},
      {"cluster-partitions",
       on_cluster({produce, 64, 1}, 600),
       {"Three nodes: produce, 600 partitions", kRate, kSixPartitions, 0.5}},
      {"cluster-delivery-new",
       on_cluster({.kind = delivery, .connections = 6, .new_topic = true}),
       {"Three nodes: send to delivery, new topic, p99", Unit::p99_ms, kProduce, 1.5}},
      {"cluster-delivery",
       on_cluster({delivery, 6}),
       {"Three nodes: send to delivery, p99", Unit::p99_ms, kProduce, 1.5}},
      {"cluster-delivery-slow",
       on_cluster({.kind = delivery, .connections = 6, .sync_delay_ms = 2}),
       {"Three nodes: send to delivery, syncs of 2 ms, p50", Unit::p50_ms, kProduce, 2.5}},
      {"cluster-delivery-topics",
       on_cluster({.kind = delivery, .connections = 6, .topics = 200}, 3),
       {"Three nodes: send to delivery, 200 topics, p99", Unit::p99_ms, kBaseline}},
      {"cluster-topics",
       on_cluster({.kind = flow, .connections = 64, .topics = 200}, 3),
       {"Three nodes: produce, consume and ack, 200 topics", kRate, kBaseline, 2}},
      {"cluster-topics-2000",
       on_cluster({.kind = flow, .connections = 64, .topics = 2000}, 1),
       {"Three nodes: produce, consume and ack, 2,000 topics", kRate, kBaseline},
       nullptr,
       1},
      {"cluster-first",
       on_cluster({first_messages, 64}, 600),
       {"Three nodes: first messages of 600 partitions", Unit::elapsed_ms, kBaseline, 0.2}},
      {"cluster-deduplication",
       on_cluster({.kind = produce, .connections = 64, .promise = Promise::deduplication}),
       {"Three nodes: produce with deduplication", kRate, kNats, 1.2}},
      {"cluster-ordered",
       on_cluster({.kind = flow, .connections = 64, .promise = Promise::order, .keys = 1000}),
       {"Three nodes: produce, consume and ack in order", kRate, kOrdinaryTopic, 0.6}},
      {"cluster-window-failover",
       on_cluster({.kind = owner_lost, .promise = Promise::deduplication}, 1),
       {"Three nodes: pause after SIGKILL, 100,000 ids", Unit::elapsed_ms, kOrdinaryTopic}},
  };
}

std::vector<Side> sides_of(const Case& row, const Rivals& rivals) {
  const Side reference = row.comparison.reference;
  if (reference == kNoIoThreads) return {kThisBuild, kNoIoThreads};
  std::vector<Side> sides{kThisBuild};
  if ((reference == kRedis && rivals.redis) || (reference == kNats && rivals.nats) ||
      reference == kSixPartitions || reference == kOrdinaryTopic) {
    sides.push_back(reference);
  }
  if (rivals.baseline_version && row.workload.promise == Workload::Promise::none &&
      (row.workload.nodes == 1 || has_replication(*rivals.baseline_version))) {
    sides.push_back(kBaseline);
  }
  return sides;
}

}  // namespace narad::e2e::peers
