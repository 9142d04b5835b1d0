// The scenario "clocks": one clock is wrong for a while, and nodes restart around its steps.
// Retention and delays need minutes, so it has a light workload of its own and default timing.
#include <algorithm>
#include <map>
#include <memory>
#include <tuple>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/node/node.h"
#include "internal/testing/simtest/features/clock_oracle.h"
#include "internal/testing/simtest/world/light_world.h"
#include "pkg/seglog/names.h"
#include "pkg/sim/machine.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr std::chrono::milliseconds kClockRetention = 150s, kClockChildDelay = 40s;
constexpr Nanos kClockTraffic = 100s;

class ClockWorld final : public LightWorld {
 public:
  using LightWorld::LightWorld;
  RunResult run();

 private:
  Task<void> serve(LightNode& at, sim::Machine& machine) override;
  Task<void> create_topics(LightNode& at);
  Task<void> send(LightNode& at, std::string topic, std::chrono::milliseconds delay);
  Task<void> work(LightNode& at, std::string topic);
  Task<void> read_kept(LightNode& at);
  void apply(const sim::Fault& fault);
  void watch();
  void watch_times();
  void check_expiry(sim::Machine& machine);
  bool is_wrong(const Clock& clock) const { return error_of(clock) > ClockOracle::kEarlyMax / 2; }

  sim::Rng random_ = sim_.stream("clock clients");
  ClockOracle oracle_;
  // A single node has taken a fast clock for its downtime, so the correction looks like an error.
  // Files are then dated late by this much, and count as younger by as much again.
  Nanos misled_by_{0};
  std::optional<Nanos> began_;          // when the topics existed
  std::map<Offset, std::size_t> kept_;  // the messages of the topic that nobody consumes
  std::vector<std::size_t> accepted_;   // the messages that may still be in a WAL
  std::map<int, Offset> oldest_;        // of that topic, on each machine that has it
};

Task<void> ClockWorld::serve(LightNode& at, sim::Machine& machine) {
  const Nanos error = error_of(machine.clock());
  if (machines_.size() == 1 && error > ClockOracle::kEarlyMax &&
      error <= storage::TrustedClock::kApartMax + storage::TrustedClock::kPauseMax)
    misled_by_ = std::max(misled_by_, machine.clock().wall() - true_time());
  if (const Result<void> started = co_await at.node.start(); !started) {
    oracle_.fail(started.error().text());
    co_return;
  }
  at.started = true;
  for (;; co_await sleep_for(at.env, std::chrono::milliseconds(random_.range(500, 3'000)))) {
    if (!at.node.broker().readiness().ready) continue;
    if (!began_ && machine.id() == 0) co_await create_topics(at);
    if (!began_ || !at.node.broker().view()->topics.contains("later")) continue;
    if (sim_.now() < *began_ + kClockTraffic) {
      co_await send(at, "kept", 0s);
      co_await send(at, "jobs", std::chrono::seconds(random_.range(0, 60)));
      co_await send(at, "parent", 0s);
    }
    co_await work(at, "jobs");
    co_await work(at, "later");
    co_await read_kept(at);
  }
}

Task<void> ClockWorld::create_topics(LightNode& at) {
  api::Broker& broker = at.node.broker();
  if (broker.view()->feature_level < kSupportedFeatureLevel) co_return;
  metastore::TopicSpec spec;
  spec.partitions = 1;
  spec.visibility_timeout_ms = 5'000;
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 10'000;
  spec.replication_factor = static_cast<std::uint32_t>(plan_.option("factor", 1));
  for (const char* name : {"kept", "jobs", "parent"}) {
    spec.name = name;
    spec.retention_ms = spec.name == "kept" ? kClockRetention.count() : 0;
    (void)co_await broker.create_topic(spec);  // the topic may exist from an earlier attempt
    if (!broker.view()->topics.contains(name)) co_return;
  }
  spec.name = "later";
  const Incarnation parent = broker.view()->topics.find("parent")->topic.incarnation;
  metastore::ChildSpec child{spec, metastore::LinkSpec{"parent", parent, kClockChildDelay.count()}};
  if (co_await broker.create_child(std::move(child))) began_ = sim_.now();
}

Task<void> ClockWorld::send(LightNode& at, std::string topic, std::chrono::milliseconds delay) {
  const std::size_t number = topic == "parent"
                                 ? oracle_.sending("later", sim_.now(), kClockChildDelay)
                                 : oracle_.sending(topic, sim_.now(), delay);
  watch_times();
  const UnixMillis now = at.node.clock().wall_millis();
  MessageAttributes attributes;
  if (delay > 0s) attributes.delay = {now.plus(delay.count()), delay};
  auto message = std::make_shared<const Message>(Message{
      at.node.broker().view()->topics.find(topic)->topic.incarnation, topic, PartitionId(0), "",
      now, cat(number), MessageIdSource(number, 0).next(now), encode_attributes(attributes)});
  if (co_await at.node.broker().produce(std::move(message))) accepted_.push_back(number);
}

Task<void> ClockWorld::work(LightNode& at, std::string topic) {
  api::Broker& broker = at.node.broker();
  const Incarnation incarnation = broker.view()->topics.find(topic)->topic.incarnation;
  api::ConsumeRequest request{topic, incarnation, {}, 1'000};
  const auto got = co_await broker.consume(std::move(request));
  if (!got) co_return;
  watch_times();
  for (const api::LeasedMessage& job : got.value()) {
    const std::size_t number = parse_number<std::size_t>(job.record.payload).value_or(0);
    Settlement how(SettleMode::ack);
    if (number % 4 == 0 && job.delivery_count == 1) {
      how.mode = SettleMode::nack;
      how.delay = 40s;
      oracle_.postponed(number, sim_.now(), 40s);
    } else {
      oracle_.delivered(number, sim_.now());
      reach_.hit(cat("clocks: delivered from ", topic));
    }
    (void)co_await broker.settle(topic, incarnation, job.handle, how);  // or it comes again
  }
}

Task<void> ClockWorld::read_kept(LightNode& at) {
  // A new owner opens the partition only for a request. If this one fails, the next round tries.
  if (sim_.now() > *began_ + kClockTraffic && sim_.now() < *began_ + kClockTraffic + 30s)
    (void)co_await at.node.broker().partition_stats("kept", PartitionId(0));
  const auto open = at.node.partitions().find_open({"kept", PartitionId(0)});
  if (!open) co_return;
  const Offset from = kept_.empty() ? Offset(0) : kept_.rbegin()->first.next();
  const auto read = co_await open->log->read(from, 1'000, 1u << 20);
  if (!read) co_return;
  for (const StoredRecord& record : read.value().records)
    kept_[record.offset] = parse_number<std::size_t>(record.payload).value_or(0);
}

void ClockWorld::apply(const sim::Fault& fault) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(fault.node) % machines_.size()];
  reach_.hit(cat("fault: ", fault.kind));
  if (fault.kind == "clock_error") {
    const Nanos shown = epoch_ + sim_.now() + std::chrono::seconds(fault.number);
    machine.clock().step_wall(shown - machine.clock().wall());
    reach_.hit("clocks: step while the node is down", machine.up() ? 0 : 1);
  } else if (machine.up()) {
    machine.kill(fault.kind == "power_cut" ? sim::Machine::Kill::power_cut
                                           : sim::Machine::Kill::process_exit);
    machine.boot_after(std::chrono::milliseconds(fault.number));
  }
  watch();
}

// A node may use a wrong time only if it is alone, or if no running node has kept the right one.
void ClockWorld::watch_times() {
  const bool all_restarted =
      std::ranges::all_of(machines_, [](const auto& m) { return m->boots() > 1 || !m->up(); });
  for (const auto& machine : machines_) {
    if (machine->up() && is_wrong(machine->component<LightNode>().node.clock()) &&
        (machines_.size() == 1 || (all_restarted && serving(*machine) != nullptr)))
      oracle_.time_is_wrong(sim_.now());
  }
}

void ClockWorld::watch() {
  watch_times();
  bool dispatched = true;
  for (const auto& machine : machines_) {
    LightNode* at = serving(*machine);
    const bool serves = at != nullptr;
    if (!serves || is_wrong(machine->clock())) oracle_.fault_lasts(sim_.now());
    if (serves) check_expiry(*machine);
    dispatched = dispatched && serves && at->node.undispatched() == 0U;
  }
  for (; dispatched && !accepted_.empty(); accepted_.pop_back())
    oracle_.committed(accepted_.back(), sim_.now());
  for (const char* topic : {"jobs", "later"}) oracle_.check_due(topic, sim_.now());
}

void ClockWorld::check_expiry(sim::Machine& machine) {
  const auto names = machine.disk().list("/data/topics/kept/p00000");
  if (!names) return;
  for (const std::string& name : names.value()) {
    const auto oldest = seglog::parse_log_file_name(name, seglog::kSegmentSuffix);
    if (!oldest) continue;
    for (Offset at = std::exchange(oldest_[machine.id()], *oldest); at < *oldest; at = at.next()) {
      reach_.hit("clocks: record expired");
      if (!kept_.contains(at))
        return oracle_.fail(cat("record ", at, " expired before it was read"));
      oracle_.expired(kept_[at], sim_.now(), kClockRetention);
    }
    return;
  }
}

RunResult ClockWorld::run() {
  for (const auto& machine : machines_) boot(*machine);
  if (!sim_.run_until([this] { return began_.has_value(); }, 2min)) oracle_.fail("no topics");
  for (const sim::Fault& fault : plan_.faults) {
    sim_.after(std::chrono::milliseconds(fault.at_ms), sim::kWorld, "fault",
               [this, fault](bool) { apply(fault); });
  }
  // A plan that was shrunk may lack the correction.
  const Nanos calm = sim_.now() + kClockTraffic;
  for (const auto& machine : machines_) {
    sim_.after(kClockTraffic, sim::kWorld, "correction",
               [this, id = machine->id()](bool) { apply({0, "clock_error", id, 0}); });
  }
  const auto all_expired = [this] {
    return !kept_.empty() && std::ranges::all_of(oldest_, [this](const auto& copy) {
      return copy.second > kept_.rbegin()->first;
    });
  };
  while (oracle_.violation().empty() && (sim_.now() < calm + kClockRetention || !all_expired())) {
    sim_.run_for(250ms);
    watch();
    // A follower may wait for the pass of retention, which comes once a minute.
    if (sim_.now() > calm + kClockRetention + 2min + 2 * misled_by_)
      oracle_.fail("retention has stopped");
  }
  if (!accepted_.empty()) oracle_.fail("accepted messages were not dispatched");
  return finish(oracle_.violation());
}

}  // namespace

RunResult run_clocks(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log) {
  return ClockWorld(plan, request, echo_log).run();
}

sim::Plan clocks_plan_of(std::uint64_t seed) {
  sim::Rng random(sim::derive(seed, "clocks"));
  const auto one_of = [&random](std::initializer_list<std::int64_t> values) {
    return values.begin()[random.below(values.size())];
  };
  const auto up_to = [&random](std::uint64_t most) {
    return static_cast<std::int64_t>(random.below(most + 1));
  };
  sim::Plan plan{kClocksScenario, seed, {{"nodes", one_of({1, 3, 3})}}, {}};
  const auto nodes = static_cast<int>(plan.options["nodes"]);
  plan.options["factor"] = nodes == 1 ? 1 : one_of({1, 3, 3});
  const auto wrong = static_cast<int>(up_to(2));
  // A single node takes an error of less than two minutes at its start for the time that it was
  // off.
  const std::int64_t error_s = one_of({-1, 1}) * one_of({nodes == 1 ? 140 : 30, 240, 600, 10'800,
                                                         31'536'000, 1'767'225'000});
  const std::int64_t from_ms = 10'000 + up_to(30'000),
                     to_ms = from_ms + 1 + up_to(512u << up_to(6));
  plan.faults = {{from_ms, "clock_error", wrong, error_s}, {to_ms, "clock_error", wrong, 0}};
  for (std::int64_t restarts = up_to(3); restarts > 0; --restarts) {
    const std::int64_t at_ms = one_of({from_ms, to_ms}) + one_of({-1, 1}) * up_to(1u << up_to(13));
    const std::int64_t whom = one_of({wrong, wrong, wrong + 1, -1});  // -1: all
    for (int node = 0; node < nodes; ++node) {
      if (whom < 0 || whom % nodes == node)
        plan.faults.push_back(
            {at_ms, up_to(1) == 0 ? "kill9" : "power_cut", node, 200 + up_to(5'000)});
    }
  }
  std::ranges::sort(plan.faults, {}, [](const sim::Fault& f) {
    return std::tie(f.at_ms, f.kind, f.node, f.number);
  });
  return plan;
}

std::vector<std::string> clocks_marks() {
  return {"clocks: delivered from jobs", "clocks: delivered from later", "clocks: record expired",
          "clocks: step while the node is down", "fault: power_cut"};
}

}  // namespace narad::simtest
