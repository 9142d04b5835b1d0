// Dispatch in virtual time with everything real but the partitions: the ingress on a disk that
// fails and loses power, the dispatcher on a network that loses and delays, and owners that refuse
// and die. Every acknowledged record must reach the logs at least once, and exactly once unless it
// was rerouted.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "internal/messages/dispatch/dispatcher.h"
#include "internal/messages/dispatch/world_for_test.h"
#include "internal/messages/ingress/ingress.h"

namespace narad::dispatch {
namespace {

using namespace std::chrono_literals;

struct Produced {
  std::uint64_t next = 0;
  std::set<std::string> accepted;
  std::string refusal;  // of a start
};

Task<void> produce(Env& env, ingress::Ingress& in, Produced& produced, std::size_t partitions) {
  while (true) {
    std::vector<std::string> payloads;
    std::vector<MessagePtr> batch;
    for (std::uint64_t n = 1 + env.random.next() % 5; n > 0; --n) {
      payloads.push_back(cat("m", ++produced.next));
      const PartitionId home(static_cast<std::uint32_t>(env.random.next() % partitions));
      batch.push_back(std::make_shared<const Message>(
          Message{Incarnation(1), "t", home, "k", UnixMillis(0), payloads.back()}));
    }
    auto r = co_await in.accept_batch(std::move(batch));
    if (r) produced.accepted.insert(payloads.begin(), payloads.end());
    co_await sleep_for(env, std::chrono::microseconds(env.random.next() % 150'000));
  }
}

struct Settings {
  ingress::Options ingress;
  Options dispatch;
  std::uint64_t loss = 0;
  std::size_t producers = 3;
};

struct HandoffNode {
  HandoffNode(Env& e, sim::Sim& sim, TestWorld& world, Produced& produced, Settings settings)
      : env(e),
        s(settings),
        world(world),
        produced(produced),
        in(e, s.ingress),
        source(in),
        target(e, sim, world),
        dispatcher(e, s.dispatch, source, target),
        tasks(e) {
    target.loss = s.loss;
    tasks.spawn("main", run());
  }
  Task<void> run() {
    auto r = co_await in.start();
    if (!r) produced.refusal = r.error().text();
    dispatcher.start();
    for (std::size_t i = 0; i < s.producers; ++i) {
      tasks.spawn("produce", produce(env, in, produced, world.partitions.size()));
    }
  }
  Task<void> stop() {
    co_await tasks.stop();
    co_await dispatcher.stop();
    EXPECT_TRUE(co_await in.close());
  }

  Env& env;
  const Settings s;
  TestWorld& world;
  Produced& produced;
  ingress::Ingress in;
  SourceOf<ingress::Ingress> source;
  TestTarget target;
  Dispatcher dispatcher;
  TaskGroup tasks;
};

struct Totals {
  std::uint64_t accepted = 0, rerouted = 0, known = 0, duplicates = 0, boots = 0, exits = 0,
                torn = 0, compactions = 0;
};

class Scenario {
 public:
  Scenario(std::uint64_t seed, bool lying_disk)
      : rng_(sim::derive(seed, "run")),
        lying_(lying_disk),
        sim_(seed),
        net_(sim_),
        machine_(sim_, net_, 0, "n0"),
        world_(static_cast<std::uint32_t>(rng_.range(1, 4))) {
    settings_.ingress.directory = "/data/ingress";
    settings_.ingress.segment_bytes_max = rng_.range(500, 5000);
    settings_.ingress.preallocate_bytes = rng_.range(100, 2000);
    settings_.ingress.memory_bytes_max = rng_.range(500, 20'000);
    settings_.ingress.checkpoint_interval = std::chrono::milliseconds(rng_.range(20, 1000));
    settings_.dispatch.plan.batch_records_max = rng_.range(1, 30);
    settings_.dispatch.plan.loaded_bytes_max = rng_.range(200, 10'000);
    settings_.dispatch.plan.grace = std::chrono::milliseconds(rng_.below(3000));
    settings_.dispatch.read_records_max = rng_.range(1, 50);
    settings_.dispatch.backlog_interval = std::chrono::milliseconds(rng_.range(10, 500));
    // Without reroutes records get stuck, and the WAL is compacted around them.
    if (rng_.below(2) == 0) settings_.dispatch.plan.grace = 1h;
    settings_.dispatch.deadline = 2s;
    settings_.loss = rng_.below(3) == 0 ? 0 : rng_.range(3, 30);
  }

  // Empty, or what went wrong.
  std::string operator()(Totals& totals) {
    for (int boot_number = 0; boot_number < 4; ++boot_number) live();
    calm();
    check_outcome(totals);
    return violation_;
  }

 private:
  void live() {
    boot();
    sim::SimFs& disk = machine_.disk();
    disk.faults.eio_sync = rng_.below(3) == 0 ? 3000 : 0;
    disk.faults.eio_write = rng_.below(3) == 0 ? 5000 : 0;
    disk.faults.short_write = rng_.below(3) == 0 ? 100'000 : 0;
    if (rng_.below(3) != 0) machine_.kill_at_disk_call(rng_.range(1, 400));
    std::uint64_t compactions = 0;
    for (std::uint64_t n = rng_.range(1, 10); n > 0; --n) {
      sim_.run_for(std::chrono::milliseconds(rng_.below(700)));
      if (machine_.up()) compactions = machine_.component<HandoffNode>().in.stats().compactions;
      disturb();
      if (lying_) disk.faults.lying_sync = sim::kAlways;
    }
    disk.faults.lying_sync = disk.faults.eio_sync = disk.faults.eio_write = 0;
    compactions_ += compactions;
    totals_exits_ += machine_.last_exit().has_value() ? 1 : 0;
    machine_.kill(rng_.below(2) == 0 ? sim::Machine::Kill::power_cut
                                     : sim::Machine::Kill::process_exit);
  }

  void boot() {
    machine_.boot([this](Env& env) {
      return std::make_shared<HandoffNode>(env, sim_, world_, produced_, settings_);
    });
  }

  void disturb() {
    TestPartition& p = world_.partitions[rng_.below(world_.partitions.size())];
    switch (rng_.below(5)) {
      case 0:
        p.refuses = !p.refuses;
        break;
      case 1:
        p.silent = !p.silent;
        break;
      case 2:
        p.owner = p.owner == OwnerState::alive ? OwnerState::dead : OwnerState::alive;
        break;
      case 3:
        p.latency = std::chrono::milliseconds(rng_.below(300));
        break;
      default:
        world_.assignment = world_.assignment.next();
    }
    if (machine_.up()) machine_.component<HandoffNode>().target.routing_changed().notify_all();
  }

  // Everything heals and nobody produces: all must be handed over, and the node stops cleanly.
  void calm() {
    for (TestPartition& p : world_.partitions) {
      p.refuses = p.silent = false;
      p.owner = OwnerState::alive;
      p.latency = 5ms;
    }
    settings_.producers = 0;
    settings_.loss = 0;
    machine_.disk().faults.short_write = 0;
    boot();
    const bool dispatched = sim_.run_until(
        [&] {
          HandoffNode& node = machine_.component<HandoffNode>();
          return node.in.is_open() && node.in.checkpoint() == node.in.durable_end();
        },
        5min);
    if (!produced_.refusal.empty()) fail(produced_.refusal);
    if (!dispatched) fail("not everything is dispatched");
    auto done = std::make_shared<bool>(false);
    HandoffNode& node = machine_.component<HandoffNode>();
    TaskGroup stopper(node.env);
    stopper.spawn("stop", stop(node, done));
    if (!sim_.run_until([&] { return *done && stopper.size() == 0; }, 1min)) fail("does not stop");
  }

  static Task<void> stop(HandoffNode& node, std::shared_ptr<bool> done) {
    co_await node.stop();
    *done = true;
  }

  void check_outcome(Totals& totals) {
    std::map<std::string, std::uint64_t> copies;
    for (const TestPartition& p : world_.partitions) {
      Sequence last{0};
      for (const auto& stored : p.log) {
        ++copies[stored.payload];
        if (stored.rerouted || world_.rerouted.contains(stored.payload)) continue;
        if (stored.sequence <= last) fail(cat(stored.payload, " is out of order"));
        last = stored.sequence;
      }
    }
    for (const std::string& payload : produced_.accepted) {
      if (copies[payload] == 0) fail(cat(payload, " was answered 202 and is lost"));
    }
    for (const auto& [payload, n] : copies) {
      if (n < 2) continue;
      ++totals.duplicates;
      if (!world_.rerouted.contains(payload)) fail(cat(payload, " is there ", n, " times"));
    }
    totals.accepted += produced_.accepted.size();
    totals.rerouted += world_.rerouted.size();
    totals.known += world_.known;
    totals.boots += static_cast<std::uint64_t>(machine_.boots());
    totals.compactions += compactions_;
    totals.exits += totals_exits_;
    totals.torn += machine_.disk().stats.torn + machine_.disk().stats.dropped;
  }

  void fail(std::string text) {
    if (violation_.empty()) violation_ = std::move(text);
  }

  sim::Rng rng_;
  const bool lying_;
  sim::Sim sim_;
  sim::SimNet net_;
  sim::Machine machine_;
  TestWorld world_;
  Produced produced_;
  Settings settings_;
  std::uint64_t compactions_ = 0;
  std::uint64_t totals_exits_ = 0;
  std::string violation_;
};

TEST(HandoffSim, CrashesLossAndRefusals_KeepThePromise) {
  Totals totals;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    ASSERT_EQ(Scenario(seed, false)(totals), "") << "seed " << seed;
  }
  std::cout << "accepted " << totals.accepted << ", rerouted " << totals.rerouted << ", recognised "
            << totals.known << ", duplicates " << totals.duplicates << ", boots " << totals.boots
            << ", exits " << totals.exits << ", lost or torn writes " << totals.torn
            << ", compactions " << totals.compactions << "\n";
  for (std::uint64_t n :
       {totals.rerouted, totals.known, totals.torn, totals.duplicates, totals.compactions}) {
    EXPECT_GT(n, 10u);
  }
  EXPECT_GT(totals.exits, 2u);
}

// Partition 0 takes nothing and nothing is rerouted; partition 1 is well.
class StuckPartition : public testing::Test {
 protected:
  StuckPartition() {
    settings.ingress.directory = "/data/ingress";
    settings.ingress.max_backlog_bytes = 256 << 10;
    settings.ingress.preallocate_bytes = 4096;
    settings.ingress.memory_bytes_max = 10'000;
    settings.dispatch.plan.loaded_records_max = 100;
    settings.dispatch.plan.grace = 100h;
    settings.producers = 0;
    world.partitions[0].refuses = true;
    boot();
  }
  void TearDown() override { machine.kill(sim::Machine::Kill::process_exit); }

  void boot() {
    machine.boot([this](Env& env) {
      return std::make_shared<HandoffNode>(env, sim, world, produced, settings);
    });
    ASSERT_TRUE(sim.run_until([&] { return machine.up() && node().in.is_open(); }, 1min));
  }
  HandoffNode& node() { return machine.component<HandoffNode>(); }

  // Why the record was refused, or nothing. Takes 20 ms at least.
  std::string produce(std::uint32_t partition) {
    const std::string payload = cat(++produced.next, std::string(200, '.'));
    std::optional<std::string> refusal;
    const Message m{Incarnation(1), "t", PartitionId(partition), "k", UnixMillis(0), payload};
    node().tasks.spawn("produce", accept(node().in, std::make_shared<const Message>(m), refusal));
    while (!refusal) sim.run_for(20ms);
    if (refusal->empty()) accepted[partition].push_back(payload);
    return *refusal;
  }
  static Task<void> accept(ingress::Ingress& in, MessagePtr m, std::optional<std::string>& out) {
    const auto result = co_await in.accept(std::move(m));
    out = result ? "" : result.error().text();
  }

  void expect_all_once_and_in_order_when_it_is_back() {
    world.partitions[0].refuses = false;
    ASSERT_TRUE(
        sim.run_until([&] { return node().in.checkpoint() == node().in.durable_end(); }, 1min));
    for (std::size_t p = 0; p < accepted.size(); ++p) {
      std::vector<std::string> stored;
      for (const auto& record : world.partitions[p].log) stored.push_back(record.payload);
      EXPECT_EQ(stored, accepted[p]) << "partition " << p;
    }
  }

  TestWorld world{2};
  Produced produced;
  Settings settings;
  std::array<std::vector<std::string>, 2> accepted;
  sim::Sim sim{1};
  sim::SimNet net{sim};
  sim::Machine machine{sim, net, 0, "n0"};
};

TEST_F(StuckPartition, FewRecords_KeepNothingOfOthersOnTheDisk) {
  for (int n = 0; n < 6000; ++n) {  // six times what the WAL may hold
    ASSERT_EQ(produce(n % 500 == 0 ? 0 : 1), "") << n;
    ASSERT_LT(node().in.stats().segments, 12u);
    if (n % 2000 != 999) continue;
    machine.kill(sim::Machine::Kill::power_cut);
    boot();
  }
  EXPECT_EQ(node().in.checkpoint(), Sequence(1));
  EXPECT_EQ(node().dispatcher.undispatched(), 12u);
  EXPECT_LT(machine.disk().used_bytes(), 128u << 10);
  expect_all_once_and_in_order_when_it_is_back();
}

TEST_F(StuckPartition, ManyRecords_AreRefusedWhileOthersAreTaken) {
  std::string refusal;
  for (int n = 0; n < 3000; ++n) {
    refusal = produce(0);
    ASSERT_EQ(produce(1), "") << n;
  }
  EXPECT_THAT(refusal, testing::HasSubstr("partition t/0 takes no records"));
  EXPECT_GT(accepted[0].size(), 460u);  // half of the WAL
  expect_all_once_and_in_order_when_it_is_back();
  EXPECT_EQ(produce(0), "");
}

TEST_F(StuckPartition, DiskSmallerThanTheLimit_IsSharedTheSameWay) {
  machine.kill(sim::Machine::Kill::process_exit);
  settings.ingress.max_backlog_bytes = 1 << 30;
  settings.ingress.segment_bytes_max = 16 << 10;
  machine.disk().faults.capacity_bytes = 400 << 10;
  boot();
  for (int n = 0; n < 3000; ++n) {
    produce(0);
    ASSERT_EQ(produce(1), "") << n;
  }
  expect_all_once_and_in_order_when_it_is_back();
}

TEST_F(StuckPartition, SegmentsThatCannotBeRemoved_DoNotPileUp) {
  machine.disk().fail_call(sim::FsCall::sync, 1, true, 5, "checkpoint");
  for (int n = 0; n < 3000; ++n) produce(n == 0 ? 0 : 1);
  EXPECT_LT(machine.disk().used_bytes(), settings.ingress.max_backlog_bytes * 5 / 4);
  machine.disk().clear_failures();
  sim.run_for(5s);
  EXPECT_EQ(produce(1), "");
}

TEST_F(StuckPartition, CompactionThatFails_IsTriedAgain) {
  machine.disk().fail_call(sim::FsCall::pwrite, 1, false, 5, "00001.wal.tmp");
  for (int n = 0; n < 3000; ++n) ASSERT_EQ(produce(n == 0 ? 0 : 1), "") << n;
  EXPECT_EQ(machine.disk().stats.scripted, 1u);
  EXPECT_LT(machine.disk().seen_bytes("/data/ingress/00000000000000000001.wal")->size(), 400u);
  expect_all_once_and_in_order_when_it_is_back();
}

// A disk that says yes to a sync and stores nothing is a node that answers, and hands over, before
// the sync.
TEST(HandoffSim, AnsweringBeforeTheSyncPlanted_IsCaught) {
  Totals totals;
  std::string violation;
  for (std::uint64_t seed = 1; seed <= 60 && violation.empty(); ++seed) {
    violation = Scenario(seed, true)(totals);
  }
  // Out of order: the sequences of what the WAL has lost are given again.
  EXPECT_THAT(violation, testing::AnyOf(testing::HasSubstr("lost"), testing::HasSubstr("damaged"),
                                        testing::HasSubstr("out of order")));
}

TEST(HandoffSim, SameSeed_GivesTheSameRun) {
  Totals first;
  Totals second;
  Scenario(7, false)(first);
  Scenario(7, false)(second);
  EXPECT_EQ(first.accepted, second.accepted);
  EXPECT_EQ(first.known, second.known);
  EXPECT_EQ(first.torn, second.torn);
}

}  // namespace
}  // namespace narad::dispatch
