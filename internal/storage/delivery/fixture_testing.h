#pragma once
// For the tests of this directory: a Delivery on a simulated machine.
#include <gtest/gtest.h>
#include <boost/asio/co_spawn.hpp>

#include "internal/storage/delivery/delivery_testing.h"
#include "pkg/async/timeout.h"
#include "pkg/sim/solo.h"

namespace narad::delivery::testing {

// One machine on which time passes only when nothing else is left to do.
struct World {
  World() : env(solo.env()) {
    solo.machine.timers().stretch_max = Nanos(0);
    solo.machine.blocking().latency_min = Nanos(0);
    solo.machine.blocking().latency_spread = Nanos(0);
  }
  template <class T>
  T run(Task<T> task) {
    return solo.run([task = std::move(task)](Env&) mutable { return std::move(task); });
  }
  void settle() { solo.sim.run_for(Nanos(0)); }
  void advance(Nanos by) { solo.sim.run_for(by); }
  template <class Done>
  void run_until(Done done) {
    EXPECT_TRUE(solo.sim.run_until(done, std::chrono::hours(1)));
  }
  std::uint64_t warnings() {
    return solo.machine.log().count(LogLevel::warn) + solo.machine.log().count(LogLevel::error);
  }

  sim::Solo solo;
  Env& env;
  sim::SimFs& disk = solo.machine.disk();
};

class DeliveryTest : public ::testing::Test {
 protected:
  DeliveryTest() {
    EXPECT_TRUE(make_directories(world.disk, kDirectory));
    log = std::make_shared<FakeLog>(world.env, data);
    config.partition = {"orders", PartitionId(3)};
    config.directory = kDirectory;
    config.identity = 77;
    config.read_ahead = std::make_shared<ReadAheadBudget>(64u << 20);
    config.topic_waiters = std::make_shared<Waiters>();
  }
  ~DeliveryTest() override {
    if (delivery) (void)close();
    if (config.read_ahead) {
      EXPECT_EQ(config.read_ahead->bytes_left, 64u << 20) << "what was read ahead is given back";
    }
  }

  void open() {
    auto opened = world.run(Delivery::open(world.env, config, log));
    ASSERT_TRUE(opened) << opened.error().text();
    delivery = std::move(opened).value();
  }
  Result<void> close() {
    auto result = world.run(delivery->close());
    delivery.reset();
    world.settle();
    return result;
  }
  // A power cut between two moments of the loop.
  void crash() {
    world.disk.freeze();
    (void)close();
    world.disk.power_cycle();
    open();
  }
  Result<ConsumeResult> try_consume(std::size_t count = 1) {
    options.records_max = count;
    return world.run(delivery->consume(options));
  }
  std::vector<Lease> take(std::size_t count = 1) {
    std::vector<Lease> out;
    auto result = try_consume(count);
    EXPECT_TRUE(result) << result.error().text();
    if (!result) return out;
    for (const LeasedRecord& leased : result.value().records) {
      out.push_back({leased.record.offset, leased.nonce, leased.deliveries});
    }
    return out;
  }
  Lease one() {
    const auto leases = take();
    EXPECT_EQ(leases.size(), 1u);
    return leases.empty() ? Lease{} : leases.front();
  }
  std::vector<std::uint64_t> offsets(std::size_t count) {
    std::vector<std::uint64_t> out;
    for (const Lease& lease : take(count)) out.push_back(lease.offset.value());
    return out;
  }
  SettleStatus ack(Lease lease) { return delivery->ack(lease); }

  // A long-poll: waits and takes one. Answers how it went and when.
  struct Poll {
    bool done = false;
    bool found = false;
    Nanos at{0};
    Lease lease;
  };
  static Task<void> poll_once(Env& env, std::shared_ptr<Delivery> delivery, ConsumeOptions options,
                              Nanos wait, Poll& out) {
    const Deadline deadline = Deadline::after(env, wait);
    while (co_await delivery->wait_for_messages(options.caps, deadline)) {
      auto result = co_await delivery->consume(options);
      if (!result) break;
      if (result.value().records.empty()) continue;
      out.found = true;
      out.lease = {result.value().records[0].record.offset, result.value().records[0].nonce};
      break;
    }
    out.done = true;
    out.at = env.clock.mono();
  }
  void start(Poll& poll, Nanos wait = std::chrono::seconds(10)) {
    ConsumeOptions one_record = options;
    one_record.records_max = 1;
    asio::co_spawn(world.env.executor, poll_once(world.env, delivery, one_record, wait, poll),
                   [](std::exception_ptr) {});
    world.settle();
  }

  World world;
  LogData data;
  DeliveryConfig config;
  std::shared_ptr<FakeLog> log;
  std::shared_ptr<Delivery> delivery;
  ConsumeOptions options;
};

}  // namespace narad::delivery::testing
