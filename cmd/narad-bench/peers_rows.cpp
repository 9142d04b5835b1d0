#include "cmd/narad-bench/peers_rows.h"

#include <set>
#include <sstream>
#include <stdexcept>

#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

Workload on_cluster(Workload workload, int partitions = 6) {
  workload.nodes = 3;
  workload.partitions = partitions;
  return workload;
}

double value_of(const Sample& sample, Unit unit) {
  switch (unit) {
    case Unit::messages_per_second:
      return sample.messages_per_second;
    case Unit::p50_ms:
      return sample.p50_ms;
    case Unit::p99_ms:
      return sample.p99_ms;
    case Unit::elapsed_ms:
      return sample.elapsed_ms;
    case Unit::server_us:
      return sample.server_us;
    case Unit::main_thread_us:
      if (sample.main_thread_us <= 0)
        throw std::runtime_error("this kernel does not provide /proc/PID/schedstat");
      return sample.main_thread_us;
  }
  return 0;
}

void add_sample(Comparison& line, Side side, const Sample& sample) {
  line.runs[side].push_back(value_of(sample, line.unit));
  if (sample.disk_writes) line.disk_writes[side].push_back(*sample.disk_writes);
  if (side == kThisBuild && line.reference == kProduce) {
    line.runs[kProduce].push_back(line.unit == Unit::p50_ms ? sample.produce_p50_ms
                                                            : sample.produce_p99_ms);
  }
}

}  // namespace

std::vector<Case> all_cases(Disks disks) {
  using enum Workload::Kind;
  using Promise = Workload::Promise;
  constexpr Unit kRate = Unit::messages_per_second;
  constexpr double kNoSlower = 0.97;
  const bool cloud = disks == Disks::cloud;
  const auto local_only = [cloud](double target) {
    return cloud ? std::nullopt : std::optional(target);
  };
  return {
      {"produce", {produce, 64, 1}, {{"Produce, 64 connections", kRate, kRedis, 1.15}}},
      {"latency", {latency, 1, 1}, {{"Produce, 1 connection, p50", Unit::p50_ms, kRedis, 1}}},
      {"batch", {produce, 16, 100}, {{"Produce, batches of 100", kRate, kRedis, 3}}},
      {"consume", {consume, 3, 100}, {{"Consume and ack, batches of 100", kRate, kBaseline, 2}}},
      {"flow", {flow, 64, 1}, {{"Produce, consume and ack, single calls", kRate, kBaseline, 1.5}}},
      {"loop",
       {produce, 64, 1, true},
       {{"CPU of the broker's thread per produce, 2 I/O threads", Unit::main_thread_us,
         kNoIoThreads, 0.5}},
       "2"},
      {"threads", {produce, 64, 1}, {{"Produce, default I/O threads", kRate, kNoIoThreads, 1}}},
      {"cluster-produce",
       on_cluster({produce, 64, 1}),
       {{"Three nodes: produce, 64 connections", kRate, kNats, local_only(1.5)},
        {"Three nodes: produce, 64 connections", kRate, kBaseline, kNoSlower}}},
      {"cluster-latency",
       on_cluster({latency, 1, 1}),
       {{"Three nodes: produce, 1 connection, p50", Unit::p50_ms, kNats, 0.5}}},
      {"cluster-batch",
       on_cluster({produce, 16, 100}),
       {{"Three nodes: produce, batches of 100", kRate, kNats, local_only(3)},
        {"Three nodes: produce, batches of 100", kRate, kBaseline, kNoSlower}}},
      {"cluster-flow",
       on_cluster({flow, 64, 1}),
       {{"Three nodes: produce, consume and ack", kRate, kNats}}},
      {"cluster-tls",
       on_cluster({.kind = produce, .connections = 64, .transport = {.tls = true}}),
       {{"Three nodes with TLS: produce, 64 connections", kRate, kNoTls},
        {"Three nodes with TLS: CPU per produce", Unit::server_us, kNoTls, 1.3}}},
      {"cluster-tls-batch",
       on_cluster({.kind = produce, .connections = 16, .batch = 100, .transport = {.tls = true}}),
       {{"Three nodes with TLS: produce, batches of 100", kRate, kNoTls},
        {"Three nodes with TLS: CPU per message in batches", Unit::server_us, kNoTls, 1.2}}},
      {"cluster-tls-reconnect",
       on_cluster({.kind = produce, .connections = 6, .transport = {true, true}}),
       {{"Three nodes with TLS: CPU per new connection", Unit::server_us, kNoTls, 4}}},
      {"cluster-failover",
       on_cluster({failover}),
       {{"Three nodes: failover after SIGKILL", Unit::elapsed_ms, kNats}}},
      {"cluster-partitions",
       on_cluster({produce, 64, 1}, 600),
       {{"Three nodes: produce, 600 partitions", kRate, kSixPartitions, 0.5}}},
      {"cluster-delivery-new",
       on_cluster({.kind = delivery, .connections = 6, .new_topic = true}),
       {{"Three nodes: send to delivery, new topic, p99", Unit::p99_ms, kProduce,
         cloud ? 3 : 1.5}}},
      {"cluster-delivery",
       on_cluster({delivery, 6}),
       {{"Three nodes: send to delivery, p50", Unit::p50_ms, kProduce, 2},
        {"Three nodes: send to delivery, p99", Unit::p99_ms, kProduce, 1.5}}},
      {"cluster-delivery-single",
       on_cluster({single_delivery, 6}),
       {{"Three nodes: send to delivery, one at a time, p50", Unit::p50_ms, kProduce, 2}}},
      {"cluster-delivery-topics",
       on_cluster({.kind = delivery, .connections = 6, .topics = 200}, 3),
       {{"Three nodes: send to delivery, 200 topics, p99", Unit::p99_ms, kBaseline,
         cloud ? std::optional(0.6) : std::nullopt}}},
      {"cluster-topics",
       on_cluster({.kind = flow, .connections = 64, .topics = 200}, 3),
       {{"Three nodes: produce, consume and ack, 200 topics", kRate, kBaseline, kNoSlower}}},
      {"cluster-topics-2000",
       on_cluster({.kind = flow, .connections = 64, .topics = 2000}, 1),
       {{"Three nodes: produce, consume and ack, 2,000 topics", kRate, kBaseline}},
       nullptr,
       1},
      {"cluster-first",
       on_cluster({first_messages, 64}, 600),
       {{"Three nodes: first messages of 600 partitions", Unit::elapsed_ms, kBaseline, 0.2}}},
      {"cluster-deduplication",
       on_cluster({.kind = produce, .connections = 64, .promise = Promise::deduplication}),
       {{"Three nodes: produce with deduplication", kRate, kNats, cloud ? 1.3 : 1.2}}},
      {"cluster-deduplication-latency",
       on_cluster({.kind = latency, .promise = Promise::deduplication}),
       {{"Three nodes: one produce with deduplication, p50", Unit::p50_ms, kOrdinaryTopic, 1.2}}},
      {"cluster-ordered",
       on_cluster({.kind = flow, .connections = 48, .promise = Promise::order, .keys = 1000}),
       {{"Three nodes: produce, consume and ack in order", kRate, kOrdinaryTopic,
         cloud ? 0.55 : 0.4}}},
      {"cluster-window-failover",
       on_cluster({.kind = owner_lost, .promise = Promise::deduplication}, 1),
       {{"Three nodes: pause after SIGKILL, 100,000 ids", Unit::elapsed_ms, kOrdinaryTopic}}},
  };
}

std::vector<std::string> default_rows(Disks disks) {
  if (disks == Disks::cloud) {
    return {"cluster-produce",  "cluster-batch",           "cluster-delivery-new",
            "cluster-delivery", "cluster-delivery-single", "cluster-delivery-topics",
            "cluster-topics",   "cluster-deduplication",   "cluster-deduplication-latency",
            "cluster-ordered"};
  }
  std::vector<std::string> names;
  for (const Case& row : all_cases(disks)) names.push_back(row.name);
  return names;
}

std::vector<Side> sides_of(const Case& row, const Rivals& rivals) {
  const Side reference = row.comparisons.front().reference;
  if (reference == kNoIoThreads) return {kThisBuild, kNoIoThreads};
  std::vector<Side> sides{kThisBuild};
  if ((reference == kRedis && rivals.redis) || (reference == kNats && rivals.nats) ||
      reference == kSixPartitions || reference == kOrdinaryTopic || reference == kNoTls) {
    sides.push_back(reference);
  }
  if (rivals.baseline_version) sides.push_back(kBaseline);
  return sides;
}

std::vector<Comparison> results_of(const Case& row, const Samples& samples) {
  std::vector<Comparison> results;
  for (Comparison line : row.comparisons) {
    for (const Side side : std::set{kThisBuild, line.reference, kBaseline}) {
      for (const Sample& sample : samples[side]) add_sample(line, side, sample);
    }
    if (results.empty() || ratio_of(line)) results.push_back(std::move(line));
  }
  return results;
}

std::map<std::string, std::string> parse_variables(const std::string& text) {
  std::map<std::string, std::string> variables;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    const std::size_t equals = word.find('=');
    if (equals == 0 || equals == std::string::npos)
      throw std::runtime_error(cat('"', word, "\" is not of the form NAME=VALUE"));
    variables[word.substr(0, equals)] = word.substr(equals + 1);
  }
  return variables;
}

}  // namespace narad::e2e::peers
