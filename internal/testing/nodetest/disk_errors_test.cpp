// Tests whole nodes on a disk that turns read-only or denies access. Affected requests get 503 with
// the reason, accepted messages are kept, and the node recovers without a restart.
#include <gmock/gmock.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "internal/frontend/api/status.h"
#include "internal/testing/nodetest/cluster_for_test.h"

namespace narad::node {
namespace {

using namespace std::chrono_literals;
using sim::FsCall;

metastore::TopicSpec spec_of(std::string name) {
  metastore::TopicSpec spec;
  spec.name = std::move(name);
  spec.partitions = 1;
  spec.visibility_timeout_ms = 1'000;
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 100;
  return spec;
}

// Opens and changes below that path fail from now on. Syncs do not: that ends the process.
void refuse_below(sim::SimFs& disk, const std::string& path, int os_errno) {
  for (const FsCall call : {FsCall::open, FsCall::pwrite, FsCall::truncate, FsCall::allocate,
                            FsCall::remove, FsCall::rename, FsCall::mkdir, FsCall::rmdir}) {
    disk.fail_call(call, 1, true, os_errno, path);
  }
}

// One node with a topic of one partition, which holds a message and is closed.
class RefusingDisk : public ::testing::TestWithParam<int> {
 protected:
  void SetUp() override {
    boot();
    const auto created = create("orders");
    ASSERT_TRUE(created) << created.error().text();
    incarnation = created.value().incarnation;
    ASSERT_TRUE(produce());
    hand_over();
    close_partition();
  }
  void boot() {
    machine.boot([](Env& env) {
      Config config = cluster_config("n1", 0);
      config.storage.idle_log_eviction_ms = 1'000;
      config.timing.idle_check = 1s;
      NodeOptions options = Running::options();
      options.ingress.segment_bytes_max = 8192;
      options.ingress.preallocate_bytes = 4096;
      return std::make_shared<Running>(env, std::move(config), std::move(options));
    });
    NARAD_ASSERT(sim.run_until([&] { return running().outcome.has_value(); }, 30s));
    NARAD_ASSERT(running().outcome->has_value(), running().outcome->error().text());
  }
  Running& running() {
    NARAD_ASSERT(machine.up(), "the node has ended");
    return machine.component<Running>();
  }
  api::Broker& broker() { return running().node.broker(); }
  template <class T>
  T ask(Task<T> task) {
    return answer_of(sim, running(), std::move(task));
  }

  Result<Topic> create(std::string name) {
    return ask(broker().create_topic(spec_of(std::move(name))));
  }
  Result<void> produce(std::size_t padding_bytes = 0) {
    const std::string payload = cat("message ", ++sent, std::string(padding_bytes, '.'));
    const UnixMillis now = machine.env().clock.wall_millis();
    auto message = std::make_shared<Message>(
        Message{incarnation, "orders", PartitionId(0), "k", now, payload});
    auto answer = ask(broker().produce(std::move(message)));
    if (answer) accepted.push_back(payload);
    return answer;
  }
  auto consume() { return ask(broker().consume({"orders", incarnation, std::nullopt, 100})); }
  auto replay() { return ask(broker().replay({"orders", incarnation, PartitionId(0), Offset(0)})); }
  auto stats() { return ask(broker().partition_stats("orders", std::nullopt)); }
  void hand_over() {
    sim.run_for(100ms);
    ASSERT_TRUE(sim.run_until([&] { return running().node.undispatched() == 0U; }, 60s));
  }
  void close_partition() {
    ASSERT_TRUE(sim.run_until([&] { return running().node.partitions().open_now().empty(); }, 60s));
  }

  void refuse(const std::string& path) { refuse_below(machine.disk(), path, GetParam()); }
  static bool has_reason(const std::string& text) {
    return text.find(std::generic_category().message(GetParam())) != std::string::npos;
  }
  template <class T>
  static ::testing::AssertionResult is_503(const Result<T>& answer) {
    if (answer) return ::testing::AssertionFailure() << "it was not refused";
    const int status = api::status_of(answer.error().code());
    return ::testing::AssertionResult(status == 503 && has_reason(answer.error().text()))
           << status << " " << answer.error().text();
  }
  bool readiness_has_reason() {
    return std::ranges::any_of(broker().readiness().waiting_for, has_reason);
  }

  void expect_all_that_was_accepted() {
    hand_over();
    const auto got = consume();
    ASSERT_TRUE(got) << got.error().text();
    std::vector<std::string> payloads;
    for (const auto& message : got.value()) payloads.push_back(message.record.payload);
    EXPECT_EQ(payloads, accepted);
  }
  void expect_recovery() {
    machine.disk().clear_failures();
    sim.run_for(15s);
    EXPECT_TRUE(broker().readiness().ready);
    EXPECT_FALSE(readiness_has_reason());
    EXPECT_TRUE(produce());
    EXPECT_TRUE(create("afterwards"));
    expect_all_that_was_accepted();
    machine.kill(sim::Machine::Kill::power_cut);
    boot();
    EXPECT_NE(broker().view()->topics.find("afterwards"), nullptr);
    expect_all_that_was_accepted();
  }

  sim::Sim sim{1};
  sim::SimNet net{sim};
  sim::Machine machine{sim, net, 0, "n1"};
  Incarnation incarnation{0};
  int sent = 0;
  std::vector<std::string> accepted;
};

TEST_P(RefusingDisk, UnderTheWal_ProduceIs503AndReadsGoOn) {
  refuse("/data/ingress");
  EXPECT_TRUE(is_503(produce()));
  sim.run_for(5s);
  EXPECT_TRUE(readiness_has_reason());
  EXPECT_TRUE(is_503(produce()));
  EXPECT_TRUE(replay());
  expect_recovery();
}

TEST_P(RefusingDisk, WhenTheWalRolls_ProduceIs503) {
  ASSERT_TRUE(produce(5000));
  machine.disk().fail_call(FsCall::open, 1, true, GetParam(), "/data/ingress");
  EXPECT_TRUE(is_503(produce(5000)));
  EXPECT_TRUE(readiness_has_reason());
  expect_recovery();
}

TEST_P(RefusingDisk, UnderTheWalAtAStart_ProduceIs503) {
  ASSERT_TRUE(produce());
  machine.kill(sim::Machine::Kill::power_cut);
  refuse("/data/ingress");
  boot();
  EXPECT_TRUE(is_503(produce()));
  EXPECT_TRUE(readiness_has_reason());
  expect_recovery();
}

TEST_P(RefusingDisk, UnderTheMetastore_ChangesOfTopicsAre503AndMessagesFlow) {
  refuse("/data/metastore");
  EXPECT_TRUE(is_503(create("refused")));
  EXPECT_TRUE(is_503(ask(broker().delete_topic("orders"))));
  EXPECT_TRUE(produce());
  expect_all_that_was_accepted();
  expect_recovery();
  EXPECT_EQ(broker().view()->topics.find("refused"), nullptr);
}

TEST_P(RefusingDisk, UnderAClosedPartition_ReadsAre503AndMessagesWaitInTheWal) {
  refuse("/data/topics");
  EXPECT_TRUE(produce());
  sim.run_for(5s);
  EXPECT_TRUE(is_503(consume()));
  EXPECT_TRUE(is_503(replay()));
  EXPECT_TRUE(is_503(stats()));
  expect_recovery();
}

TEST_P(RefusingDisk, FromEachCallOnThatOpensAndReadsAPartition_ReadsAre503OrWhole) {
  int refusals = 0;
  bool fired = true;
  for (std::uint64_t n = 1; fired; ++n) {
    machine.disk().fail_call(FsCall::any, n, true, GetParam(), "/data/topics");
    if (const auto got = consume()) {
      EXPECT_EQ(got.value().size(), 1u) << "call " << n;
    } else {
      EXPECT_TRUE(is_503(got)) << "call " << n;
      EXPECT_TRUE(is_503(replay())) << "call " << n;
      ++refusals;
    }
    fired = machine.disk().failure_fired();
    machine.disk().clear_failures();
    ASSERT_NO_FATAL_FAILURE(close_partition());
  }
  EXPECT_GT(refusals, 10);
  expect_recovery();
}

TEST_P(RefusingDisk, UnderTheWholeNodeForMinutes_EveryRequestIs503) {
  refuse("/data");
  for (int round = 0; round < 2; ++round) {
    EXPECT_TRUE(is_503(produce()));
    EXPECT_TRUE(is_503(create("refused")));
    EXPECT_TRUE(is_503(consume()));
    EXPECT_TRUE(is_503(replay()));
    EXPECT_TRUE(is_503(stats()));
    sim.run_for(2min);
    EXPECT_TRUE(readiness_has_reason());
  }
  expect_recovery();
}

INSTANTIATE_TEST_SUITE_P(Errno, RefusingDisk, ::testing::Values(EROFS, EACCES),
                         [](const auto& one) {
                           return one.param == EROFS ? "ReadOnly" : "NoAccess";
                         });

TEST(RefusingDisks, UnderEveryMetastoreOfACluster_CreatingIs503UntilTheyTakeWritesAgain) {
  for (const int os_errno : {EROFS, EACCES}) {
    Cluster c(1);
    const auto create = [&](int i, const char* name) {
      return answer_of(c.sim, c.running(i), c.broker(i).create_topic(spec_of(name)));
    };
    for (int i = 1; i <= 3; ++i) c.boot(i);
    ASSERT_TRUE(c.sim.run_until([&] { return c.all_ready(); }, 60s));
    ASSERT_TRUE(create(1, "before"));
    for (int i = 1; i <= 3; ++i) refuse_below(c.machine(i).disk(), "/data/metastore", os_errno);
    for (int i = 1; i <= 3; ++i) {
      const auto refused = create(i, "meanwhile");
      ASSERT_FALSE(refused);
      EXPECT_EQ(api::status_of(refused.error().code()), 503) << refused.error().text();
      EXPECT_THAT(refused.error().text(),
                  ::testing::HasSubstr(std::generic_category().message(os_errno)));
    }
    for (int i = 1; i <= 3; ++i) c.machine(i).disk().clear_failures();
    c.sim.run_for(15s);
    ASSERT_TRUE(c.all_ready());
    EXPECT_TRUE(create(1, "afterwards"));
    for (int i = 1; i <= 3; ++i) EXPECT_NE(c.broker(i).view()->topics.find("before"), nullptr);
  }
}

}  // namespace
}  // namespace narad::node
