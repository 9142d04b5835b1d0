#include "cmd/narad-bench/nats/runs.h"

#include <stdexcept>
#include <thread>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/nats/clients.h"
#include "cmd/narad-bench/nats/connection.h"
#include "cmd/narad-bench/nats/servers.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

std::runtime_error wrong_count(std::uint64_t accepted, std::uint64_t stored) {
  return std::runtime_error(cat(accepted, " messages were accepted, but the stream has ", stored));
}

Sample run_nats_load(NatsServers& servers, const Storage& storage, const Workload& workload,
                     const RunOptions& options) {
  Traffic traffic;
  traffic.deduplicated = workload.promise != Workload::Promise::none;
  Generator generator(servers.ports());
  const auto add_consumers = [&](int count, int batch, NatsAcks acks) {
    servers.create_consumer(acks);
    for (int i = 0; i < count; ++i)
      generator.add(nats_consumer(traffic, new_nats_inbox(), batch, acks));
  };
  for (int i = 0; i < workload.connections; ++i) {
    generator.add(nats_producer(traffic, new_nats_inbox(), workload.batch));
  }
  const Servers metered{servers.pids(), storage.writes};
  Sample sample;
  if (workload.kind == Workload::Kind::flow) {
    add_consumers(workload.connections, workload.batch, NatsAcks::each);
    sample = measure_flow(generator, traffic, metered, options.seconds);
  } else {
    // A message is readable as soon as it is confirmed, so there is nothing to wait for.
    sample = measure_producers(generator, traffic, metered, workload, options.seconds, [] {});
    if (options.verify) add_consumers(1, kBulkBatch, NatsAcks::none);
  }
  if (!options.verify) return sample;
  read_back(generator, traffic);
  servers.await_all_acked();
  const std::uint64_t stored = servers.stored_messages();
  if (stored != traffic.accepted) throw wrong_count(traffic.accepted, stored);
  return sample;
}

// The counterpart of measure_outage(), with a producer on one survivor and a consumer on the other.
Sample run_nats_failover(NatsServers& servers, const RunOptions& options) {
  // Requests can go unanswered during a failover, so each of these waits can add to the result.
  constexpr Duration kWait(100);
  constexpr Duration kPause(2);
  servers.create_consumer(NatsAcks::each);
  NatsConnection producer(servers.ports().at(1));
  NatsConnection consumer(servers.ports().at(2));
  std::uint64_t accepted = 0;
  // Sends `payload` until one copy has been confirmed and one delivered.
  const auto round_trip = [&](std::string_view payload) {
    bool confirmed = false;
    const auto attempt = [&] {
      if (nats_succeeded(producer.request("t", payload, kWait))) {
        confirmed = true;
        ++accepted;
      }
      if (!confirmed) return false;
      std::string delivered;
      do {
        delivered = consumer.pull_and_ack(kWait);
      } while (!delivered.empty() && delivered != payload);
      return delivered == payload;
    };
    if (!soon(attempt, std::chrono::seconds(60), kPause)) {
      throw std::runtime_error(cat("the stream does not deliver ", payload, " the kill"));
    }
  };
  for (const auto start = Clock::now(); seconds_since(start) < 1;) {
    round_trip("before");
    std::this_thread::sleep_for(kPause);
  }
  const auto killed_at = Clock::now();
  servers.kill_leader();
  round_trip("after");
  const Sample sample{.elapsed_ms = seconds_since(killed_at) * 1e3};
  // The stream may also have messages whose confirmation was lost or late.
  if (options.verify) {
    const std::uint64_t stored = servers.stored_messages();
    if (stored < accepted) throw wrong_count(accepted, stored);
  }
  return sample;
}

}  // namespace

Sample run_nats(const std::string& binary, const Storage& storage, const Workload& workload,
                const RunOptions& options) {
  NatsServers servers(binary, storage.directories);
  try {
    servers.create_stream();
    return workload.kind == Workload::Kind::failover
               ? run_nats_failover(servers, options)
               : run_nats_load(servers, storage, workload, options);
  } catch (const std::runtime_error& error) {
    throw std::runtime_error(error.what() + servers.logs());
  }
}

}  // namespace narad::e2e::peers
