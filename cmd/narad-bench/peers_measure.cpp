#include "cmd/narad-bench/peers_measure.h"

#include <time.h>

#include <algorithm>
#include <cstdlib>
#include <stdexcept>
#include <utility>

#include "cmd/narad-bench/figures.h"
#include "pkg/base/text.h"

namespace narad::e2e::peers {
namespace {

constexpr std::uint64_t kFlowAheadMax = 5000;
constexpr double kDeliveriesPerSecond = 450;

double seconds_on(clockid_t clock) {
  timespec time{};
  if (::clock_gettime(clock, &time) != 0) throw std::runtime_error("cannot read a CPU clock");
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

void run_for(Generator& generator, double seconds) {
  const auto start = Clock::now();
  generator.run_until([&] { return seconds_since(start) >= seconds; });
}

}  // namespace

Meter::Meter(Servers servers) : servers_(std::move(servers)), start_(read()) {}

Sample Meter::sample(std::uint64_t messages) const {
  const Reading end = read();
  if (messages == 0) throw std::runtime_error("no message was completed; raise --seconds");
  const auto count = static_cast<double>(messages);
  Sample sample{.messages_per_second = count / (end.elapsed - start_.elapsed),
                .server_us = (end.server - start_.server) / count * 1e6,
                .main_thread_us = (end.main_thread - start_.main_thread) / count * 1e6,
                .generator_us = (end.generator - start_.generator) / count * 1e6};
  if (servers_.writes) sample.disk_writes = static_cast<double>(end.writes - start_.writes) / count;
  return sample;
}

Meter::Reading Meter::read() const {
  Reading reading;
  for (const pid_t server : servers_.pids) {
    clockid_t clock{};
    if (::clock_getcpuclockid(server, &clock) != 0) throw std::runtime_error("a server has exited");
    reading.server += seconds_on(clock);
    const std::string schedstat = read_text(cat("/proc/", server, "/task/", server, "/schedstat"));
    reading.main_thread += std::atof(schedstat.c_str()) / 1e9;
  }
  if (servers_.writes) reading.writes = servers_.writes();
  reading.elapsed = seconds_on(CLOCK_MONOTONIC);
  reading.generator = seconds_on(CLOCK_THREAD_CPUTIME_ID);
  return reading;
}

void stop_producers(Generator& generator, Traffic& traffic) {
  traffic.sent_max = 0;
  generator.run_until([&] { return traffic.accepted == traffic.ledger.issued(); });
}

Sample measure_producers(Generator& generator, Traffic& traffic, const Servers& servers,
                         const Workload& workload, double seconds,
                         const std::function<void()>& await_visible) {
  const auto produce_for = [&](double time) {
    traffic.sent_max = kUnlimited;
    run_for(generator, time);
    stop_producers(generator, traffic);
    await_visible();
  };
  produce_for(kWarmUpSeconds);
  std::vector<double> latencies_ms;
  if (workload.kind == Workload::Kind::latency) traffic.latencies_ms = &latencies_ms;
  const std::uint64_t before = traffic.accepted;
  const Meter meter(servers);
  produce_for(seconds);
  Sample sample = meter.sample(traffic.accepted - before);
  traffic.latencies_ms = nullptr;
  if (!latencies_ms.empty()) sample.p50_ms = percentile(latencies_ms, 0.5);
  return sample;
}

Sample measure_flow(Generator& generator, Traffic& traffic, const Servers& servers,
                    double seconds) {
  traffic.ahead_max = kFlowAheadMax;
  run_for(generator, kWarmUpSeconds);
  const std::uint64_t accepted = traffic.accepted;
  const std::uint64_t acked = traffic.acked;
  const Meter meter(servers);
  run_for(generator, seconds);
  return meter.sample(std::min(traffic.accepted - accepted, traffic.acked - acked));
}

Sample measure_delivery(Generator& generator, Traffic& traffic, const Servers& servers,
                        const Workload& workload, double seconds) {
  const std::uint64_t first = traffic.ledger.issued();
  std::vector<Clock::time_point> sent_at;
  std::vector<double> produces_ms, deliveries_ms;
  traffic.sent_at = &sent_at;
  traffic.latencies_ms = &produces_ms;
  traffic.ledger.on_receive = [&](std::uint64_t number) {
    if (number >= first) deliveries_ms.push_back(seconds_since(sent_at[number]) * 1e3);
  };
  const Meter meter(servers);
  generator.run_until([&, start = Clock::now()] {
    const double elapsed = seconds_since(start);
    if (elapsed > seconds + kStallSecondsMax) throw std::runtime_error("a message did not arrive");
    const std::uint64_t finished = std::min(deliveries_ms.size(), produces_ms.size());
    const auto due = static_cast<std::uint64_t>(std::min(elapsed, seconds) * kDeliveriesPerSecond);
    if (workload.kind == Workload::Kind::delivery) {
      traffic.sent_max = first + 1 + due;
    } else if (elapsed < seconds) {
      traffic.sent_max = first + 1 + finished;
    }
    return elapsed >= seconds && first + finished == traffic.sent_max;
  });
  Sample sample = meter.sample(deliveries_ms.size());
  traffic.sent_at = nullptr;
  traffic.latencies_ms = nullptr;
  traffic.ledger.on_receive = nullptr;
  sample.p50_ms = percentile(deliveries_ms, 0.5);
  sample.p99_ms = percentile(deliveries_ms, 0.99);
  sample.produce_p50_ms = percentile(produces_ms, 0.5);
  sample.produce_p99_ms = percentile(produces_ms, 0.99);
  return sample;
}

void read_back(Generator& generator, Traffic& traffic) {
  stop_producers(generator, traffic);
  std::uint64_t acked = traffic.acked;
  auto progress_at = Clock::now();
  generator.run_until([&] {
    if (std::exchange(acked, traffic.acked) != traffic.acked) progress_at = Clock::now();
    return acked == traffic.accepted || seconds_since(progress_at) > kStallSecondsMax;
  });
  traffic.ledger.require_complete();
  if (acked != traffic.accepted) {
    throw std::runtime_error(cat(acked, " of ", traffic.accepted, " messages were acked"));
  }
}

}  // namespace narad::e2e::peers
