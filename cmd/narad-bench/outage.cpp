#include "cmd/narad-bench/outage.h"

#include <signal.h>

#include <algorithm>
#include <deque>

#include "cmd/narad-bench/figures.h"
#include "cmd/narad-bench/move_steps.h"
#include "cmd/narad/e2e/replicas.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

// Acks the messages of a consume response of the topic "busy". Returns false if that fails.
bool ack_all(Http& http, const std::string& response) {
  constexpr std::string_view kField = "\"receipt_handle\":";
  std::string body = R"({"mode":"ack","handles":[)";
  for (std::size_t at = 0; (at = response.find(kField, at)) != std::string::npos;) {
    at += kField.size();
    body += cat(body.back() == '[' ? "" : ",",
                response.substr(at, response.find('"', at + 1) + 1 - at));
  }
  const auto acked = http.post("/v1/topics/busy/ack:batch", body + "]}");
  return acked && acked->status == 200;
}

constexpr std::size_t kBusyPartitions = 6;
constexpr std::size_t kIdlePerTopic = 100;
constexpr std::string_view kAfter = "after";  // the payload of messages sent after the fault

// Each idle partition gets one message, because a partition that was never used has no files.
Result<void> add_idle_partitions(Cluster& cluster, std::size_t count) {
  Http http(cluster.node(0).port());
  for (std::size_t first = 0; first < count; first += kIdlePerTopic) {
    const std::string topic = cat("idle", first);
    const std::size_t partitions = std::min(kIdlePerTopic, count - first);
    NARAD_TRY(create_with_copies(cluster, topic, 3, cat(R"("partitions":)", partitions)));
    for (std::size_t p = 0; p < partitions; ++p) {
      const auto answer = http.post(cat("/v1/topics/", topic, "/produce?partition=", p), "x");
      if (!answer || answer->status != 202) return Error(Errc::unavailable, "a produce failed");
    }
    const auto filled = [&] {
      return std::cmp_greater_equal(stored(cluster.node(0).port(), topic), partitions);
    };
    if (!soon(filled, 60s, 20ms)) return Error(Errc::unavailable, cat(topic, " stays empty"));
  }
  return ok();
}

// A producer on each surviving node, and a consumer for each partition that the failing node owns.
class Witnesses {
 public:
  Witnesses(Cluster& cluster, std::size_t victim) {
    const std::uint16_t ports[] = {cluster.node((victim + 1) % 3).port(),
                                   cluster.node((victim + 2) % 3).port()};
    const std::vector<PartitionCopies> partitions = copies_of(cluster.node(victim), "busy");
    for (std::size_t p = 0; p < partitions.size(); ++p) {
      if (partitions[p].owner != Cluster::id(victim)) continue;
      const std::uint16_t port = ports[watched_++ % 2];
      threads_.emplace_back([this, port, p] { consume(port, p); });
    }
    for (const std::uint16_t port : ports) threads_.emplace_back([this, port] { produce(port); });
  }
  ~Witnesses() { stop_ = true; }

  Result<Outage> watch(const std::function<void()>& fault) {
    if (watched_ == 0) return Error(Errc::internal, "the failing node owns no partition");
    if (!all_deliver("before")) return Error(Errc::unavailable, "the partitions do not deliver");
    std::this_thread::sleep_for(1s);
    {
      const std::lock_guard lock(mutex_);
      outage_ = {};
      fault_at_ = Clock::now();
    }
    fault();
    if (!all_deliver(kAfter.data()))
      return Error(Errc::unavailable, "a partition did not fail over");
    std::this_thread::sleep_for(1s);
    stop_ = true;
    threads_.clear();  // waits for the requests in progress, which count too
    return outage_;
  }

  std::int64_t accepted() const { return accepted_; }

 private:
  // Makes the producers send `payload`, and waits until each watched partition has delivered it.
  bool all_deliver(const char* payload) {
    {
      const std::lock_guard lock(mutex_);
      payload_ = payload;
      delivered_.clear();
    }
    const auto all = [&] {
      const std::lock_guard lock(mutex_);
      return delivered_.size() == watched_;
    };
    return soon(all, 60s);
  }

  void produce(std::uint16_t port) {
    Http http(port);
    for (std::size_t n = 0; !stop_; ++n) {
      const auto begin = Clock::now();
      const char* payload = payload_;
      const auto answer =
          http.post(cat("/v1/topics/busy/produce?partition=", n % kBusyPartitions), payload);
      {
        const std::lock_guard lock(mutex_);
        outage_.longest_produce_ms =
            std::max(outage_.longest_produce_ms, seconds_since(begin) * 1e3);
        const bool confirmed = answer && answer->status == 202;
        if (confirmed) ++accepted_;
        if (!confirmed) ++outage_.produce_errors;
        if (confirmed && payload == kAfter && outage_.accepts_again_s == 0) {
          outage_.accepts_again_s = seconds_since(fault_at_);
        }
      }
      std::this_thread::sleep_until(begin + 2ms);
    }
  }

  void consume(std::uint16_t port, std::size_t partition) {
    Http http(port);
    Clock::time_point last_delivery;
    double pause_ms = 0;
    while (!stop_) {
      const auto got =
          http.get(cat("/v1/topics/busy/consume?wait=100ms&max=100&partition=", partition));
      if (got && got->status == 204) continue;
      if (!got || got->status != 200) {
        count_consume_error();
        std::this_thread::sleep_for(5ms);
        continue;
      }
      {
        const std::lock_guard lock(mutex_);
        if (fault_at_ != Clock::time_point())
          pause_ms = std::max(pause_ms, seconds_since(last_delivery) * 1e3);
        last_delivery = Clock::now();
        const bool wanted = got->body.find(cat('"', payload_.load(), '"')) != std::string::npos;
        if (wanted && delivered_.insert(partition).second) {
          outage_.delivers_again_s = seconds_since(fault_at_);
        }
      }
      if (!ack_all(http, got->body)) count_consume_error();
    }
    const std::lock_guard lock(mutex_);
    outage_.pauses_ms.push_back(pause_ms);
  }

  void count_consume_error() {
    const std::lock_guard lock(mutex_);
    ++outage_.consume_errors;
  }

  std::size_t watched_ = 0;
  std::atomic<const char*> payload_{"before"};
  std::atomic<std::int64_t> accepted_{0};
  std::atomic<bool> stop_{false};
  std::mutex mutex_;
  std::set<std::size_t> delivered_;  // the partitions that have delivered `payload_`
  Clock::time_point fault_at_;
  Outage outage_;
  std::deque<std::jthread> threads_;
};

}  // namespace

Result<Outage> measure_outage(const OutageOptions& options) {
  Cluster cluster(ClusterOptions{.env = options.env,
                                 .testing = false,
                                 .binary = options.binary,
                                 .through_relay = options.fault == Fault::cut,
                                 .directories = options.directories});
  if (!cluster.start()) {
    return Error(Errc::unavailable, cat("the cluster does not start: ", cluster.why()));
  }
  NARAD_TRY(create_with_copies(cluster, "busy", 3, cat(R"("partitions":)", kBusyPartitions)));
  NARAD_TRY(add_idle_partitions(cluster, options.idle_partitions));
  const bool healthy = soon([&] { return can_lose_a_node(cluster, "busy"); }, 60s, 50ms);
  const auto leader = cluster.leader();
  if (!healthy || !leader) return Error(Errc::unavailable, "the cluster is not healthy");
  const std::size_t victim = options.of_leader ? *leader : (*leader + 1) % 3;
  Witnesses witnesses(cluster, victim);
  Result<Outage> outage = witnesses.watch([&] {
    if (options.fault == Fault::kill) cluster.node(victim).kill9();
    if (options.fault == Fault::stop) (void)cluster.node(victim).terminate();
    if (options.fault == Fault::hang) cluster.node(victim).child().signal(SIGSTOP);
    if (options.fault == Fault::cut) cluster.relay().cut_off(victim);
  });
  const auto all_stored = [&] {
    return stored(cluster.node((victim + 1) % 3).port(), "busy") >= witnesses.accepted();
  };
  if (outage && options.count_messages && !soon(all_stored)) {
    return Error(Errc::internal,
                 cat("the topic has fewer than the ", witnesses.accepted(), " accepted messages"));
  }
  return outage;
}

}  // namespace narad::e2e
