// Plans and pins in the metastore: the commands, the leader's steps, and storage.
#include <gtest/gtest.h>

#include <fstream>

#include "internal/cluster/metastore/codec.h"
#include "internal/cluster/metastore/commands_for_test.h"
#include "internal/cluster/metastore/plan_rows.h"
#include "internal/cluster/metastore/rules/apply.h"
#include "internal/cluster/metastore/rules/move_rules.h"
#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/cluster/metastore/storage/snapshot.h"
#include "internal/cluster/metastore/storage/store.h"
#include "pkg/base/text.h"
#include "pkg/sim/solo.h"
#include "pkg/sqlite/generation_store.h"

namespace narad::metastore {
namespace {

constexpr UnixMillis kNow{5000};

// Members a, b and c, with two disks each. The six partitions of "orders" are on a, and used.
class Plans : public testing::Test {
 protected:
  explicit Plans(std::uint64_t level = kSupportedFeatureLevel) {
    join("a");
    raise_level(level);
    create("orders", 6);
    for (std::uint32_t p = 0; p < 6; ++p) {
      ok(MarkUsed{"orders", kIncarnation, PartitionId(p), "a", row(p).owner_disk});
    }
    join("b");
    join("c");
  }

  // Applies the command as a node does: decoded from its encoding.
  CommandResult run(const Command& command) {
    CommandResult result = apply(state, state.applied.next(), decode_command(encode(command)));
    check_invariants(state);
    return result;
  }
  void ok(const Command& command) {
    const CommandResult result = run(command);
    EXPECT_TRUE(result.done()) << op_name(command) << ": " << result.text;
  }
  void raise_level(std::uint64_t level) { ok(RaiseFeatureLevel{level, state.versions.members}); }
  void join(const std::string& id) {
    ok(RegisterMember{id, id + ":1", id + ":2", "boot", {"d1", "d2"}, kNow});
  }
  void die(const std::string& id) { ok(MarkDead{id, state.members.find(id)->stamp}); }
  void create(const std::string& name, std::uint32_t partitions) {
    ok(CreateTopic{{.visibility_timeout_ms = 30'000,
                    .max_in_flight_per_partition = 100,
                    .max_acked_ahead_per_partition = 100},
                   name,
                   kIncarnation,
                   partitions});
  }
  const Assignment& row(std::uint32_t p) const {
    return *state.assignment("orders", PartitionId(p));
  }
  const PlanRow& plan(RaftIndex id) const { return *find_plan(state, id); }

  static PlanEntry entry(std::uint32_t p, std::string to, std::string topic = "orders") {
    return {std::move(topic), kIncarnation, PartitionId(p), std::move(to), ""};
  }
  std::vector<RecordPlanPart> parts_of(const std::vector<PlanEntry>& entries,
                                       std::uint64_t rate = 0) {
    const PlanHeader header{++requests, 1,   0, static_cast<std::uint32_t>(entries.size()),
                            rate,       "al"};
    std::vector<RecordPlanPart> parts;
    for (std::size_t i = 0; i < entries.size(); ++i) {
      const auto part = static_cast<std::uint32_t>(parts.size());
      if (i % kPlanPartEntries == 0) parts.push_back({header, part, {}, kNow});
      parts.back().entries.push_back(entries[i]);
    }
    return parts;
  }
  RaftIndex execute(const std::vector<PlanEntry>& entries, std::uint64_t rate = 0) {
    const std::vector<RecordPlanPart> parts = parts_of(entries, rate);
    const RaftIndex id = state.applied.next();
    for (const RecordPlanPart& part : parts) ok(part);
    for (const RecordPlanPart& part : parts) ok(QueuePlanPart{id, part.part, kNow});
    return id;
  }
  // Returns entries for all partitions of new topics, which were never used.
  std::vector<PlanEntry> many_entries(int topics) {
    std::vector<PlanEntry> entries;
    for (int t = 0; t < topics; ++t) {
      create(cat("t", t), 100);
      for (std::uint32_t p = 0; p < 100; ++p) entries.push_back(entry(p, "c", cat("t", t)));
    }
    return entries;
  }
  // One pass of the leader, with this many free slots. Returns the number of commands.
  std::size_t pass(std::size_t slots, std::size_t unused = 0) {
    const std::vector<Command> steps = plan_steps(state, {slots, unused}, kNow);
    for (const Command& step : steps) ok(step);
    return steps.size();
  }
  void move(std::uint32_t p, const std::string& to, std::string_view reason) {
    ok(SetTarget{"orders", kIncarnation, PartitionId(p), row(p).owner_node, row(p).move_id, to,
                 "d2", std::string(reason)});
  }
  void flip(std::uint32_t p) {
    ok(ArmFreeze{"orders", kIncarnation, PartitionId(p), row(p).owner_node, row(p).move_id});
    ok(CompleteMove{"orders", kIncarnation, PartitionId(p), row(p).owner_node, row(p).move_id,
                    row(p).freeze_epoch, kNow});
  }
  void clear(std::uint32_t p, std::string reason) {
    ok(ClearTarget{"orders", kIncarnation, PartitionId(p), row(p).target_node, row(p).move_id,
                   std::move(reason), kNow});
  }
  // One word for each partition: its owner, then ">" and its target, then "!" if it is pinned.
  std::string places() const {
    std::string out;
    for (const Assignment& a : state.topics.find("orders")->assignments) {
      out += cat(out.empty() ? "" : " ", a.owner_node, a.target_node.empty() ? "" : ">",
                 a.target_node, a.pinned ? "!" : "");
    }
    return out;
  }

  State state;
  std::uint64_t requests = 0;
};

TEST_F(Plans, Entries_StartInOrderWithinTheSlotsAndArePinnedOnArrival) {
  const RaftIndex id = execute({entry(2, "b"), entry(0, "c"), entry(1, "b"), entry(3, "a")});
  EXPECT_EQ(places(), "a a a a! a a");
  EXPECT_EQ(pass(0), 0u);
  pass(2);
  EXPECT_EQ(places(), "a>c a a>b a! a a");
  flip(2);
  pass(1);
  flip(0);
  EXPECT_TRUE(any_plan_runs(state));
  flip(1);
  EXPECT_EQ(places(), "c! b! b! a! a a");
  EXPECT_EQ(plan(id).state, PlanState::done);
  EXPECT_EQ(pass(8), 0u);
}

TEST_F(Plans, Throttle_IsSharedByTheMovesInFlightAndEndsWithThePlan) {
  const RaftIndex id = execute({entry(0, "b"), entry(1, "b"), entry(2, "c")}, 9000);
  pass(3);
  EXPECT_EQ(row(0).move_rate, 3000u);
  flip(2);
  EXPECT_EQ(row(0).move_rate, 4500u);
  ok(SetPlanRate{id, 1024});
  EXPECT_EQ(row(1).move_rate, kMoveRateMin);
  EXPECT_EQ(run(SetPlanRate{id, 5}).code, ResultCode::invalid);
  flip(0);
  flip(1);
  EXPECT_EQ(plan(id).header.max_bytes_per_second, 0u);
  move(0, "c", "joined");
  EXPECT_EQ(row(0).move_rate, 0u);
}

TEST_F(Plans, SecondPlan_RedirectsOrKeepsMovesAndReplacesQueuedEntries) {
  const RaftIndex first =
      execute({entry(0, "b"), entry(1, "b"), entry(2, "b"), entry(3, "b"), entry(4, "b")}, 8192);
  pass(3);
  const RaftIndex kept = row(1).move_id;
  const RaftIndex second = execute({entry(0, "c"), entry(1, "b"), entry(2, "a"), entry(3, "c")});
  pass(0);
  EXPECT_EQ(places(), "a>c a>b a! a a a");
  EXPECT_EQ(row(1).move_id, kept);
  EXPECT_EQ(row(1).move_rate, 0u);
  EXPECT_EQ(plan(first).replaced, 4u);
  // A replaced entry does not come back.
  ok(CancelPlan{second, "cancelled", kNow});
  pass(8);
  EXPECT_EQ(places(), "a a a! a a>b a");
  flip(4);
  EXPECT_EQ(plan(first).state, PlanState::incomplete);
}

TEST_F(Plans, Cancel_StopsMovesAndTheirFreezesAndLeavesWhatIsDone) {
  const RaftIndex id = execute({entry(0, "b"), entry(1, "b"), entry(2, "b")});
  pass(2);
  flip(0);
  ok(ArmFreeze{"orders", kIncarnation, PartitionId(1), "a", row(1).move_id});
  const Assignment frozen = row(1);
  ok(CancelPlan{id, "cancelled", kNow});
  EXPECT_EQ(places(), "b! a a a a a");
  EXPECT_GT(row(1).freeze_epoch, frozen.freeze_epoch);
  EXPECT_EQ(run(CompleteMove{"orders", kIncarnation, PartitionId(1), "a", frozen.move_id,
                             frozen.freeze_epoch})
                .code,
            ResultCode::conflict);
  EXPECT_EQ(run(StartPlanEntry{id, 2, "a", RaftIndex(0), "d1", kNow}).code, ResultCode::conflict);
  EXPECT_EQ(plan(id).dropped, 2u);
  EXPECT_FALSE(in_running_plan(state, row(2)));
  ok(CancelPlan{id, "again", kNow});
}

TEST_F(Plans, MoveFromADeadSource_IsNeitherStoppedNorRedirected) {
  execute({entry(0, "b"), entry(1, "b")}, 4096);
  pass(2);
  die("a");
  const RaftIndex id = execute({entry(0, "c"), entry(1, "a")}, 4096);
  EXPECT_EQ(pass(8), 0u);
  EXPECT_EQ(run(StartPlanEntry{id, 0, "a", row(0).move_id, "d1", kNow}).code, ResultCode::conflict);
  ok(EndPlanEntries{id, {1}, "", kNow});
  ok(CancelPlan{id, "cancelled", kNow});
  EXPECT_EQ(places(), "a>b a>b a a a a");
  EXPECT_EQ(row(0).move_rate, 0u);
}

TEST_F(Plans, DeadTarget_IsWaitedForAndItsMoveStartsAgain) {
  const RaftIndex id = execute({entry(0, "b"), entry(1, "c")});
  pass(1);
  die("b");
  clear(0, "target_dead");
  pass(1);
  EXPECT_EQ(places(), "a a>c a a a a");
  EXPECT_EQ(decide_entry(state, entry(0, "b"), row(0)).obstacle, Obstacle::target_dead);
  join("b");
  pass(1);
  flip(0);
  flip(1);
  EXPECT_EQ(plan(id).state, PlanState::done);
}

TEST_F(Plans, EntriesThatCannotBeCarriedOut_AreDroppedWithTheirReasons) {
  create("gone", 1);
  const std::string other = state.assignment("gone", PartitionId(0))->owner_node == "a" ? "b" : "a";
  const RaftIndex id = execute({entry(0, "b"), entry(1, "b"), entry(2, "b"), entry(3, "c"),
                                entry(4, "c"), entry(0, other, "gone"), entry(0, "c", "never")});
  pass(4);
  clear(0, cat(kAbortedBy, "al"));
  clear(1, cat(kTargetFull, "no space"));
  move(2, "c", kByOperator);
  ok(DeleteTopic{"gone", kIncarnation});
  ok(SetDraining{"c", true});
  clear(3, "target_draining");
  pass(8);
  std::string drops;
  for (const PlanDrop& drop : plan(id).drops)
    drops += cat(to_string(drop.partition), ": ", drop.why, "\n");
  EXPECT_EQ(drops,
            "never/0: its topic was deleted\n"
            "orders/0: its move was stopped: aborted by al\n"
            "orders/1: its move was stopped: target_full: no space\n"
            "gone/0: its topic was deleted\n"
            "orders/3: the destination c is being decommissioned\n"
            "orders/4: the destination c is being decommissioned\n");
  EXPECT_EQ(plan(id).replaced, 1u);
  EXPECT_EQ(plan(id).state, PlanState::incomplete);
}

TEST_F(Plans, EntryForAnyDisk_AvoidsADiskWithLittleSpaceAndSpreadsOverTheOthers) {
  execute({entry(0, "b"), entry(1, "b"), entry(2, "c"), entry(3, "c")});
  const PlanSlots free{4, 0, {{{"b", "d1"}, 10}, {{"b", "d2"}, 1000}}};
  for (const Command& step : plan_steps(state, free, kNow)) ok(step);
  EXPECT_EQ(cat(row(0).target_disk, row(1).target_disk, row(2).target_disk, row(3).target_disk),
            "d2d2d1d2");
}

TEST_F(Plans, LargePlan_HasNoEffectUntilItsLastPartAndIsQueuedByTheLeader) {
  const std::vector<RecordPlanPart> parts = parts_of(many_entries(21));
  ASSERT_EQ(parts.size(), 3u);
  const RaftIndex id = state.applied.next();
  ok(parts[0]);
  EXPECT_EQ(run(parts[2]).code, ResultCode::conflict);
  ok(parts[1]);
  ok(parts[0]);
  EXPECT_FALSE(any_plan_runs(state));
  EXPECT_EQ(pass(8, 256), 0u);
  EXPECT_EQ(run(QueuePlanPart{id, 0, kNow}).code, ResultCode::conflict);
  ok(parts[2]);
  ok(parts[2]);
  EXPECT_EQ(state.plans.size(), 1u);
  EXPECT_EQ(run(CancelPlan{id, "early", kNow}).code, ResultCode::conflict);
  // A later plan must not overtake it.
  const RaftIndex later = state.applied.next();
  ok(parts_of({entry(0, "b", "t20")}).front());
  EXPECT_EQ(run(QueuePlanPart{later, 0, kNow}).code, ResultCode::conflict);
  while (any_plan_runs(state)) {
    const std::vector<Command> steps = plan_steps(state, {0, 256}, kNow);
    ASSERT_FALSE(steps.empty());
    for (const Command& step : steps) apply(state, state.applied.next(), step);
    check_invariants(state);
  }
  EXPECT_EQ(plan(id).done + plan(id).replaced, 2100u);
  EXPECT_EQ(state.assignment("t20", PartitionId(0))->owner_node, "b");
  EXPECT_EQ(state.assignment("t20", PartitionId(1))->owner_node, "c");
}

TEST_F(Plans, AbandonedRecordings_AreDisplacedAndExpire) {
  const std::vector<PlanEntry> entries = many_entries(11);
  for (std::size_t i = 0; i < kRecordingPlansMax + 2; ++i) ok(parts_of(entries).front());
  EXPECT_EQ(state.plans.size(), kRecordingPlansMax);
  for (const Command& step : plan_steps(state, {}, kNow.plus(3'600'001))) ok(step);
  EXPECT_EQ(state.plans.size() + state.plan_parts.size(), 0u);
}

TEST_F(Plans, RunningAndEndedPlans_AreBounded) {
  const RaftIndex first = execute({entry(0, "a")});
  for (std::size_t i = 0; i < kEndedPlansKept; ++i) execute({entry(0, "a")});
  EXPECT_EQ(find_plan(state, first), nullptr);
  EXPECT_EQ(state.plan_parts.size(), kEndedPlansKept);
  for (std::size_t i = 0; i < kRunningPlansMax; ++i) ok(parts_of({entry(0, "b")}).front());
  EXPECT_EQ(run(parts_of({entry(0, "b")}).front()).text,
            "100 plans are running, which is the limit: wait until one has ended, or cancel one");
}

TEST_F(Plans, EntriesOfEndedPlans_AreForgottenBeyondTheirLimit) {
  const RaftIndex small = execute({entry(0, "a")});
  const RaftIndex large = state.applied.next();
  const std::vector<RecordPlanPart> parts =
      parts_of(std::vector<PlanEntry>(kEndedEntriesKept + 1, entry(0, "b", "deleted")));
  for (const RecordPlanPart& part : parts) apply(state, state.applied.next(), part);
  for (const RecordPlanPart& part : parts) ok(QueuePlanPart{large, part.part, kNow});
  EXPECT_TRUE(plan(large).entries_kept);
  EXPECT_FALSE(plan(small).entries_kept);
  EXPECT_EQ(plan(large).drops.size(), kPlanDropsKept);
  execute({entry(0, "a")});
  EXPECT_FALSE(plan(large).entries_kept);
  EXPECT_EQ(state.plan_parts.size(), 1u);
}

TEST_F(Plans, PartWithTheLongestNames_FitsInARaftEntry) {
  const std::string node(kMemberIdBytesMax, '\1');  // six bytes each in JSON
  const PlanEntry longest{
      std::string(255, 't'), kIncarnation, PartitionId(107), node, std::string(64, 'd'), true, node,
      std::string(64, 'd'),  true};
  EXPECT_LT(encode(parts_of(std::vector(kPlanPartEntries, longest)).front()).size(),
            kCommandBytesMax);
}

TEST_F(Plans, RunningPlan_SurvivesASnapshotAndTheStore) {
  sim::Solo solo;
  FileSystem& fs = solo.env().fs;
  ASSERT_TRUE(make_directories(fs, "/m"));
  const auto generations = std::make_shared<sqlite::GenerationStore>(
      std::move(sqlite::GenerationStore::open(fs, "/m", {"raft", "state"}).value()));
  const RaftIndex abandoned = state.applied.next();
  ok(parts_of(std::vector<PlanEntry>(2000, entry(0, "b"))).front());
  const State before = state;
  auto store = Store::create(generations, before);
  ok(CancelPlan{abandoned, "", kNow});
  execute({entry(0, "b"), entry(1, "b"), entry(2, "a"), entry(0, "b", "never")}, 4096);
  pass(1);
  ASSERT_TRUE(store.value()->commit(before, state));
  store.value().reset();
  const auto opened = Store::open(generations);
  ASSERT_TRUE(opened) << opened.error().text();
  EXPECT_EQ(digest(opened.value().state), digest(state));

  SnapshotReader reader;
  ASSERT_TRUE(write_snapshot(state, [&](ByteView bytes) { return reader.feed(bytes); }));
  state = reader.finish().value();
  flip(0);
  pass(1);
  EXPECT_EQ(places(), "b! a>b a! a a a");
  EXPECT_EQ(row(1).move_rate, 4096u);
}

TEST_F(Plans, CommandsAndRows_MatchTheGoldenFileAndNeedLevel4) {
  const RaftIndex id = state.applied.next();
  const PlanEntry full{"orders", kIncarnation, PartitionId(0), "b", "d2", false, "a", "d1", true};
  std::string written;
  for (const Command& command : std::vector<Command>{
           parts_of({full, entry(1, "c")}, 4096).front(), QueuePlanPart{id, 0, kNow},
           StartPlanEntry{id, 0, "a", RaftIndex(0), "d2", kNow},
           EndPlanEntries{id, {1}, "why", kNow}, SetPlanRate{id, 2048},
           SetPins{"orders", kIncarnation, {0, 5}, true}}) {
    ok(command);
    written += encode(command) + "\n";
  }
  written += cat(encode(CancelPlan{id, "why", kNow}), "\n", encode_plan(plan(id)), "\n",
                 encode_plan_part(*state.plan_parts.find(plan_part_key(id, 0))), "\n",
                 encode_assignment(row(0)), "\n");
  std::ifstream file("testdata/metastore/plans.ndjson");
  EXPECT_EQ(std::string(std::istreambuf_iterator<char>(file), {}), written);
}

TEST_F(Plans, Pins_FollowWhoMovedThePartition) {
  ok(SetPins{"orders", kIncarnation, {1, 2, 3}, true});
  move(0, "b", kByOperator);
  move(1, "b", "draining");
  move(2, "a", "disk_draining");
  move(3, "b", "draining");
  move(4, "b", kByOperator);
  move(5, "b", kByOperator);
  EXPECT_EQ(places(), "a>b a>b! a>a! a>b! a>b a>b");
  clear(3, "drain cancelled");
  clear(4, cat(kAbortedBy, "al"));
  ok(SetPins{"orders", kIncarnation, {5}, false});
  for (const std::uint32_t p : {0u, 1u, 2u, 5u}) flip(p);
  EXPECT_EQ(places(), "b! b a! a! a b");
  EXPECT_EQ(run(SetPins{"orders", kIncarnation, {1, 6}, true}).code, ResultCode::not_found);
  EXPECT_FALSE(row(1).pinned);
}

class PlansBelowLevel4 : public Plans {
 protected:
  PlansBelowLevel4() : Plans(3) {}
};

TEST_F(PlansBelowLevel4, PinsOfOperatorsMoves_AreStoredWhenTheLevelIsRaised) {
  move(0, "b", kByOperator);
  move(1, "b", "joined");
  move(2, "b", kByOperator);
  flip(0);
  flip(1);
  EXPECT_EQ(encode_assignment(row(0)).find("pin"), std::string::npos);
  EXPECT_EQ(encode_assignment(row(2)).find("pin"), std::string::npos);
  raise_level(kSupportedFeatureLevel);
  flip(2);
  EXPECT_EQ(places(), "b! b b! a a a");
}

}  // namespace
}  // namespace narad::metastore
