// Tests concurrent opening and closing of the partitions of one topic.
#include "internal/storage/partitions/partitions.h"

#include "internal/placement/moves/host/move_world_for_test.h"

namespace narad::storage {
namespace {

using namespace moves::host::testing;

class FirstUse : public MoveWorld {
 protected:
  // Partition 0 is in use; the first record of partition 1 is on its way, and the entry about it
  // takes 5 s, after which nobody knows what came of it.
  Slot<Result<CommitOutcome>> wait_for_the_entry() {
    begin(2, 0);
    EXPECT_TRUE(produce(0, 3));
    booted->leader_link->first_use_takes = 5s;
    auto first = spawn(committing(1, 1));
    settle(1s);
    EXPECT_FALSE(first->has_value());
    return first;
  }
  Result<std::string> work_on(std::uint32_t p, std::string disk = {}) {
    const auto may = [] { return Result<void>(ok()); };
    const auto work = [](FileSystem&) { return Result<std::string>("done"); };
    return run(booted->partitions->with_closed({"orders", PartitionId(p)}, may, work, disk));
  }
};

TEST_F(FirstUse, WhileItsEntryIsOnItsWay_OthersOfTheTopicOpenAndClose) {
  const auto first = wait_for_the_entry();
  const Nanos began = env.clock.mono();
  EXPECT_TRUE(work_on(0));
  EXPECT_TRUE(produce(0, 1));
  EXPECT_LT(env.clock.mono() - began, 1s);
  ASSERT_TRUE(wait_for([&] { return first->has_value(); }));
  expect_error(**first, Errc::unknown_outcome);
  booted->leader_link->first_use_takes = Nanos(0);
  EXPECT_TRUE(produce(1, 1)) << "it was applied, and the log is there";
}

Task<bool> hold_lock(Env& env, Task<TopicLock::Guard> locking, std::string& order, char name) {
  const TopicLock::Guard guard = co_await std::move(locking);
  order += name;
  co_await sleep_for(env, name == 'b' ? 20ms : 10ms);
  order += static_cast<char>(name - 'a' + 'A');
  co_return true;
}

TEST_F(FirstUse, TopicLock_StripesOverlapButNotWithThemselvesOrTheWholeLock) {
  TopicLock lock(env);
  std::string order;  // a small letter when the lock is taken, and a capital when it is released
  const PartitionId same(TopicLock::kStripes);
  spawn(hold_lock(env, lock.lock(PartitionId(0)), order, 'a'));
  spawn(hold_lock(env, lock.lock(PartitionId(1)), order, 'b'));
  spawn(hold_lock(env, lock.lock_all(), order, 'c'));
  spawn(hold_lock(env, lock.lock(PartitionId(0)), order, 'd'));
  spawn(hold_lock(env, lock.lock(same), order, 'e'));
  ASSERT_TRUE(wait_for([&] { return order.size() == 10; }));
  EXPECT_EQ(order, "abABcCdDeE");
}

// Like hold_lock(), but reports after 10 ms that the directory is ready.
Task<bool> prepare_and_hold(Env& env, TopicLock& lock, TopicLock::Directory directory,
                            std::string& order) {
  const auto in_use = [] { return false; };
  TopicLock::Guard guard = co_await lock.lock_in(directory, PartitionId(0), in_use);
  order += 'a';
  co_await sleep_for(env, 10ms);
  order += '!';
  lock.report_ready(guard, directory);
  co_await sleep_for(env, 50ms);
  order += 'A';
  co_return true;
}

TEST_F(FirstUse, TopicLock_ReadyDirectoryIsSharedUntilItsLastHolderLeaves) {
  TopicLock lock(env);
  std::string order;
  const TopicLock::Directory directory{Incarnation(1), "disk"};
  const auto hold = [&](TopicLock::Directory in, std::uint32_t partition, char name) {
    spawn(hold_lock(env, lock.lock_in(std::move(in), PartitionId(partition), [] { return false; }),
                    order, name));
  };
  spawn(prepare_and_hold(env, lock, directory, order));
  hold(directory, 1, 'b');
  hold(directory, 2, 'c');
  hold({Incarnation(2), "disk"}, 3, 'd');
  hold(directory, 4, 'e');
  hold(directory, 5, 'f');
  ASSERT_TRUE(wait_for([&] { return order.size() == 13; }));
  EXPECT_EQ(order, "a!bcCBAdDeEfF");
}

TEST_F(FirstUse, WhoComesMeanwhile_WaitsAndReadersFindNothing) {
  const auto first = wait_for_the_entry();
  booted->leader_link->first_use_takes = Nanos(0);
  const auto second = spawn(committing(1, 1));
  settle(1s);
  EXPECT_FALSE(second->has_value());
  ASSERT_TRUE(wait_for([&] { return first->has_value() && second->has_value(); }, 10s));
  EXPECT_TRUE(**second) << (**second).error().text();
  EXPECT_EQ(opened(1)->log->hwm(), Offset(1));
}

TEST_F(FirstUse, WhatIsClosedMeanwhile_IsNotUsedOn) {
  const auto first = wait_for_the_entry();
  EXPECT_TRUE(work_on(1));
  EXPECT_EQ(opened(1), nullptr);
  ASSERT_TRUE(wait_for([&] { return first->has_value(); }));
  expect_error(**first, Errc::unavailable);
  booted->leader_link->first_use_takes = Nanos(0);
  EXPECT_TRUE(produce(1, 1));
}

TEST_F(FirstUse, DirectoryOfAnUnknownLife_StaysWhileThisNodeIsBehind) {
  begin();
  EXPECT_TRUE(produce(0, 1));
  EXPECT_TRUE(work_on(0));
  const datadir::Disk& disk = booted->data->disks()[0];
  ASSERT_TRUE(remove_tree(env.fs, datadir::topic_path(disk, "orders")));
  ASSERT_TRUE(datadir::make_topic_directory(env.fs, disk, "orders", Incarnation(99)));
  booted->leader_link->reachable = false;
  expect_error(run(committing(0, 1)), Errc::unavailable);
  EXPECT_TRUE(exists(env.fs, datadir::topic_path(disk, "orders")).value());
}

// A copy that is left on another disk is none of its readers' business.
TEST_F(FirstUse, WorkOnAnotherDisk_ClosesNothing) {
  begin();
  EXPECT_TRUE(produce(0, 1));
  const auto open = opened();
  ASSERT_NE(open, nullptr);
  EXPECT_TRUE(work_on(0, "another"));
  EXPECT_EQ(opened(), open);
  EXPECT_TRUE(work_on(0, open->disk));
  EXPECT_EQ(opened(), nullptr);
}

// Partitions that are used but closed, of which kLimit may be open at once.
class OpenLimit : public MoveWorld {
 protected:
  static constexpr std::uint32_t kPartitions = 12;
  static constexpr std::size_t kLimit = 3;

  void SetUp() override {
    begin(kPartitions, 0);
    for (std::uint32_t p = 0; p < kPartitions; ++p) ASSERT_TRUE(produce(p, 1));
    run(booted->partitions->close_all());
    PartitionsOptions options;
    options.node_id = "here";
    options.log = knobs;
    options.open_max = [] { return kLimit; };
    options.opened = [this](const OpenPartition&) { peak = std::max(peak, ++openings - closings); };
    options.closed = [this](const OpenPartition&) { ++closings; };
    limited.emplace(env, std::move(options), *booted->data, *booted->leader_link);
  }
  void TearDown() override {
    if (limited) run(limited->close_all());
  }
  Task<Result<Pin>> open(std::uint32_t p) {
    return limited->open({"orders", PartitionId(p)}, topic.incarnation, OpenFor::read);
  }
  Task<bool> open_and_release(std::uint32_t p) { co_return bool(co_await open(p)); }

  std::optional<Partitions> limited;
  std::size_t openings = 0;
  std::size_t closings = 0;
  std::size_t peak = 0;
};

TEST_F(OpenLimit, BurstOfShortUses_AllSucceedWithinTheLimit) {
  std::vector<Slot<bool>> uses;
  uses.reserve(kPartitions);
  for (std::uint32_t p = 0; p < kPartitions; ++p) uses.push_back(spawn(open_and_release(p)));
  settle(10s);
  for (const auto& use : uses) EXPECT_EQ(*use, true);
  EXPECT_EQ(peak, kLimit);
}

TEST_F(OpenLimit, BurstOfLongUses_TheSurplusIsRefused) {
  std::vector<Slot<Result<Pin>>> pins;
  pins.reserve(kPartitions);
  for (std::uint32_t p = 0; p < kPartitions; ++p) pins.push_back(spawn(open(p)));
  settle(10s);
  for (std::uint32_t p = 0; p < kPartitions; ++p) {
    ASSERT_TRUE(pins[p]->has_value());
    const Result<Pin>& pin = **pins[p];
    ASSERT_EQ(bool(pin), p < kLimit) << p;
    if (pin) continue;
    EXPECT_EQ(pin.error().code(), Errc::unavailable);
    EXPECT_NE(pin.error().text().find("ulimit -n"), std::string::npos);
  }
}

TEST_F(OpenLimit, BurstForOnePartition_ClosesOneOther) {
  for (std::uint32_t p = 0; p < kLimit; ++p) ASSERT_TRUE(run(open_and_release(p)));
  std::vector<Slot<Result<Pin>>> pins(10);
  for (auto& pin : pins) pin = spawn(open(kLimit));
  settle(10s);
  for (const auto& pin : pins) EXPECT_TRUE(pin->has_value() && **pin);
  EXPECT_EQ(closings, 1u);
}

}  // namespace
}  // namespace narad::storage
