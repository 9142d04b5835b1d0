#include <cerrno>

#include "pkg/async/concurrent_tasks.h"
#include "pkg/objstore/test_stores.h"

namespace narad::objstore {
namespace {

using narad::sim::FsCall;
using ::testing::AnyOf;
using ::testing::Each;
using ::testing::ElementsAre;

void restart_after_power_cut(SimulatedDirectory& t) {
  t.store.reset();
  t.disk().power_cycle();
  t.open();
}

TEST(DirectoryStore, MissingRoot_IsAnErrorAndIsNotCreated) {
  SimulatedDirectory t;
  ASSERT_TRUE(t.disk().rmdir("/store"));
  EXPECT_THAT(t.every_call(), Each(IsUnavailable("directory does not exist")));
  EXPECT_THAT(t.list(""), IsUnavailable("directory does not exist"));
  EXPECT_THAT(t.disk().all_paths(), ElementsAre());
}

TEST(DirectoryStore, RemovingTheLastObject_RemovesItsDirectoriesButNotTheRoot) {
  SimulatedDirectory t;
  ASSERT_EQ(t.put("a/b/c", "x"), "ok");
  ASSERT_EQ(t.remove("a/b/c"), "ok");
  EXPECT_THAT(t.disk().all_paths(), ElementsAre("/store/"));
}

TEST(DirectoryStore, DirectoriesRemovedDuringAPut_AreCreatedAgain) {
  SimulatedDirectory t;
  // What a put sees if another machine removes a directory before each of its steps.
  t.disk().fail_call(FsCall::mkdir, 2, false, ENOENT);
  t.disk().fail_call(FsCall::open, 3, false, ENOENT);
  EXPECT_EQ(t.put("a/b/c", "x"), "ok");
  EXPECT_EQ(t.list(""), "a/b/c=1 ");
}

TEST(DirectoryStore, PowerCutAtAnyDiskCallOfAPut_LeavesAWholeObjectAndRemovableFiles) {
  const std::string bytes = patterned(3000);
  int temporaries = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    bool stored = false;
    for (std::uint64_t call = 1; !stored; ++call) {
      SimulatedDirectory t(seed);
      t.disk().cut_power_at(t.disk().ops() + call, {}, narad::sim::SimFs::Cut::during_call);
      stored = t.put("a/b/c", bytes) == "ok";
      restart_after_power_cut(t);
      const std::string read = t.get("a/b/c", {0, bytes.size()});
      ASSERT_TRUE(read == bytes || (!stored && read.starts_with("not_found")))
          << seed << ' ' << call;
      const auto page = t.run(t.store->list("", ""));
      for (const Object& object : page.value().objects) {
        EXPECT_THAT(object.key, ::testing::MatchesRegex("a/b/c(\\.tmp-[0-9a-f]{16})?"));
        temporaries += object.key != "a/b/c";
        EXPECT_EQ(t.remove(object.key), "ok");
      }
      EXPECT_THAT(t.disk().all_paths(), Each(::testing::EndsWith("/")));
    }
  }
  EXPECT_GT(temporaries, 0);
}

// A power cut cannot show this: the simulated disk keeps the directories that lead to a synced
// rename.
TEST(DirectoryStore, PutIntoDirectoriesThatNobodySynced_SyncsEachOfThem) {
  std::vector<std::string> synced;
  SimulatedDirectory t;
  ASSERT_TRUE(t.disk().mkdir("/store/a"));
  ASSERT_TRUE(t.disk().mkdir("/store/a/b"));
  t.disk().set_watch([&](FsCall call, const std::string& path) {
    if (call == FsCall::sync_dir) synced.push_back(path);
  });
  ASSERT_EQ(t.put("a/b/c", "x"), "ok");
  EXPECT_THAT(synced, ElementsAre("/store", "/store/a", "/store/a/b"));
}

TEST(DirectoryStore, RemovedObject_StaysRemovedAfterAPowerCut) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SimulatedDirectory t(seed);
    ASSERT_EQ(t.put("a/b/c", "x"), "ok");
    ASSERT_EQ(t.remove("a/b/c"), "ok");
    restart_after_power_cut(t);
    EXPECT_EQ(t.list(""), "") << seed;
  }
}

TEST(DirectoryStore, ErrorAtAnyDiskCall_IsNeverTakenForAMissingObject) {
  bool fired = true;
  for (std::uint64_t call = 1; fired; ++call) {
    SimulatedDirectory t;
    ASSERT_EQ(t.put("a/b", "old"), "ok");
    t.disk().fail_call(FsCall::any, call);
    EXPECT_THAT(t.put("a/b", "new"), AnyOf("ok", IsUnavailable("")));
    EXPECT_THAT(t.get("a/b", {0, 3}), AnyOf("old", "new", IsUnavailable("")));
    EXPECT_THAT(t.size_of("a/b"), AnyOf("3", IsUnavailable("")));
    EXPECT_THAT(t.list(""), AnyOf("a/b=3 ", IsUnavailable("")));
    const bool removed = t.remove("a/b") == "ok";
    fired = t.disk().failure_fired();
    EXPECT_FALSE(removed && t.disk().seen_bytes("/store/a/b")) << call;
  }
}

TEST(DirectoryStore, FullDisk_IsNamedAndLeavesNoFile) {
  SimulatedDirectory t;
  t.disk().faults.capacity_bytes = 1000;
  EXPECT_THAT(t.put("a/b", patterned(100'000)), IsUnavailable("the store is full"));
  EXPECT_THAT(t.disk().all_paths(), ElementsAre("/store/"));
}

TEST(DirectoryStore, MissingPermission_IsNamed) {
  SimulatedDirectory t;
  t.disk().fail_call(FsCall::any, 1, true, EACCES);
  EXPECT_THAT(t.every_call(), Each(IsUnavailable("give this user permission")));
}

TEST(DirectoryStore, List_DoesNotFollowLinks) {
  SimulatedDirectory t;
  ASSERT_EQ(t.put("a", "x"), "ok");
  t.disk().make_link("/store", "/store/loop");
  EXPECT_EQ(t.list(""), "a=1 ");
}

TEST(DirectoryStore, HungFileSystem_TimesOutAndHoldsTwoThreads) {
  SimulatedDirectory t;
  t.disk().faults.call_latency = std::chrono::minutes(10);
  ConcurrentTasks all(t.env());
  std::vector<ConcurrentTasks::Slot<Result<void>>> results;
  for (int i = 0; i < 10; ++i) results.push_back(all.add(t.store->put(cat(i), content_of("x"))));
  t.drive(all.run());
  for (const auto& result : results)
    EXPECT_THAT(outcome(result->value()), IsUnavailable("timeout"));
  t.disk().faults.call_latency = Nanos(0);
  EXPECT_EQ(t.list(""), "0=1 1=1 ");  // a read does not wait for the puts
  t.open();                           // the jobs outlive their store
  t.solo.sim.run_for(std::chrono::hours(10));
  EXPECT_EQ(t.solo.machine.blocking().jobs(), 3u);
}

TEST(DirectoryStore, CancelledCall_DoesNotWaitForItsJob) {
  SimulatedDirectory t;
  t.disk().faults.call_latency = std::chrono::seconds(20);
  EXPECT_FALSE(t.run(with_timeout(t.env(), std::chrono::seconds(1), t.store->size_of("a"))));
  EXPECT_LT(t.solo.sim.now(), std::chrono::seconds(2));
}

}  // namespace
}  // namespace narad::objstore
