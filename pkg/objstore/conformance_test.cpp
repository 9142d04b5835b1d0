// The behaviour that all stores share, and the refusals that all S3 servers share.
#include "pkg/async/concurrent_tasks.h"
#include "pkg/objstore/test_stores.h"

namespace narad::objstore {
namespace {

using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::Not;

class StoreConformance : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    const std::string_view kind = GetParam();
    if (kind == "Minio") {
      if (Minio::program().empty()) GTEST_SKIP() << Minio::kHowToGet;
      t = std::make_unique<MinioStore>();
    } else if (kind == "SimulatedS3") {
      auto s3 = std::make_unique<SimulatedS3>();
      s3->prepare_for_large_objects();
      s3->settings.store += "/some/prefix";
      s3->open();
      t = std::move(s3);
    } else if (kind == "SimulatedDirectory") {
      t = std::make_unique<SimulatedDirectory>();
    } else {
      t = std::make_unique<RealStore>();
    }
  }
  std::unique_ptr<TestStore> t;
};

const auto kNameOfKind = [](const auto& info) { return std::string(info.param); };
INSTANTIATE_TEST_SUITE_P(All, StoreConformance,
                         ::testing::Values("SimulatedDirectory", "RealDirectory", "SimulatedS3",
                                           "Minio"),
                         kNameOfKind);

TEST_P(StoreConformance, Put_IsReadBackInAnyRange) {
  ASSERT_EQ(t->put("a/b/c", "0123456789"), "ok");
  EXPECT_EQ(t->size_of("a/b/c"), "10");
  EXPECT_EQ(t->get("a/b/c", {0, 10}), "0123456789");
  EXPECT_EQ(t->get("a/b/c", {0, 1}), "0");
  EXPECT_EQ(t->get("a/b/c", {3, 4}), "3456");
  EXPECT_EQ(t->get("a/b/c", {9, 1}), "9");
}

TEST_P(StoreConformance, SecondPut_ReplacesTheObject) {
  ASSERT_EQ(t->put("k", "the first"), "ok");
  ASSERT_EQ(t->put("k", "second"), "ok");
  EXPECT_EQ(t->get("k", {0, 6}), "second");
  EXPECT_EQ(t->list(""), "k=6 ");
}

TEST_P(StoreConformance, EmptyObject_HasSizeZero) {
  ASSERT_EQ(t->put("k", ""), "ok");
  EXPECT_EQ(t->size_of("k"), "0");
}

TEST_P(StoreConformance, LargeObject_IsReadBackWhole) {
  const std::string bytes = patterned((9u << 20) + 3);
  ASSERT_EQ(t->put("k", bytes), "ok");
  EXPECT_TRUE(t->get("k", {0, bytes.size()}) == bytes);
  EXPECT_TRUE(t->get("k", {5'000'001, 70'000}) == bytes.substr(5'000'001, 70'000));
}

TEST_P(StoreConformance, ObjectThatLooksLikeAnError_IsContent) {
  const std::string bytes = "<Error><Code>NoSuchKey</Code></Error>";
  ASSERT_EQ(t->put("k", bytes), "ok");
  EXPECT_EQ(t->get("k", {0, bytes.size()}), bytes);
}

TEST_P(StoreConformance, RangePastTheEnd_IsAnError) {
  ASSERT_EQ(t->put("k", "0123456789"), "ok");
  for (const ByteRange range : {ByteRange{0, 11}, {9, 2}, {10, 1}, {500, 1}}) {
    EXPECT_THAT(t->get("k", range), IsUnavailable("ends before the requested range"));
  }
  EXPECT_THAT(t->get("k", {0, 0}), IsUnavailable("not a valid range"));
  EXPECT_THAT(t->get("k", {~std::uint64_t{0}, 2}), IsUnavailable("not a valid range"));
}

TEST_P(StoreConformance, MissingObject_IsNotFoundAndCanBeRemoved) {
  ASSERT_EQ(t->put("a/b", "x"), "ok");
  for (const char* key : {"other", "a", "a/c", "x/y/z"}) {
    EXPECT_THAT(t->get(key, {0, 1}), IsNotFound());
    EXPECT_THAT(t->size_of(key), IsNotFound());
    EXPECT_EQ(t->remove(key), "ok");
  }
  EXPECT_EQ(t->list(""), "a/b=1 ");
}

TEST_P(StoreConformance, Remove_TakesOnlyThatObject) {
  ASSERT_EQ(t->put("a/b", "x"), "ok");
  ASSERT_EQ(t->put("a/c", "y"), "ok");
  ASSERT_EQ(t->remove("a/b"), "ok");
  EXPECT_THAT(t->size_of("a/b"), IsNotFound());
  EXPECT_EQ(t->list(""), "a/c=1 ");
}

TEST_P(StoreConformance, List_IsSortedByWholeKeys) {
  // '-' and '.' sort before '/', and '0' after it.
  for (const char* key : {"b", "a0", "a/z", "a/m/n", "a.x/y", "a-1"})
    ASSERT_EQ(t->put(key, "x"), "ok");
  EXPECT_EQ(t->list(""), "a-1=1 a.x/y=1 a/m/n=1 a/z=1 a0=1 b=1 ");
  EXPECT_EQ(t->list("", "a.x/y"), "a/m/n=1 a/z=1 a0=1 b=1 ");
  EXPECT_EQ(t->list("", "a/n"), "a/z=1 a0=1 b=1 ");
  EXPECT_EQ(t->list("a/"), "a/m/n=1 a/z=1 ");
  EXPECT_EQ(t->list("a/", "a"), "a/m/n=1 a/z=1 ");
  EXPECT_EQ(t->list("a/", "a/m/n"), "a/z=1 ");
  EXPECT_EQ(t->list("a/", "a0"), "");
  EXPECT_EQ(t->list("b/"), "");
  EXPECT_EQ(t->list("none/"), "");
}

TEST_P(StoreConformance, LongListing_ComesInPages) {
  std::string expected;
  for (int i = 1000; i < 2003; ++i) {
    const std::string key = cat("p/", i / 300, '/', i);
    ASSERT_EQ(t->put(key, "x"), "ok");
    expected += key + "=1 ";
  }
  const auto first = t->run(t->store->list("p/", ""));
  ASSERT_EQ(outcome(first), "ok");
  EXPECT_EQ(first.value().objects.size(), 1000u);
  EXPECT_TRUE(first.value().more);
  EXPECT_EQ(t->list("p/"), expected);
}

TEST_P(StoreConformance, KeyWithSpecialCharacters_IsKept) {
  const std::string key = "a b+c/%41&<x>=?#~é$";
  ASSERT_EQ(t->put(key, "x"), "ok");
  EXPECT_EQ(t->get(key, {0, 1}), "x");
  EXPECT_EQ(t->list("a b+c/", "a b+c/ "), key + "=1 ");
}

TEST_P(StoreConformance, InvalidKey_IsRefused) {
  for (const char* key : {"", "/a", "a/", "a//b", "..", "a/../b", "./a", "a\nb", "\xff"}) {
    EXPECT_THAT(t->every_call(key), Each(IsUnavailable("is not a valid"))) << key;
  }
  EXPECT_THAT(t->list("a"), IsUnavailable("is not a valid prefix"));
}

TEST_P(StoreConformance, ConcurrentPutsAndRemoves_AllSucceed) {
  ConcurrentTasks all(t->env());
  std::vector<ConcurrentTasks::Slot<Result<void>>> results;
  std::string expected;
  for (int i = 10; i < 40; ++i) {
    results.push_back(all.add(t->store->remove(cat("d/", i, "/old"))));
    results.push_back(all.add(t->store->put(cat("d/", i, "/new"), content_of("x"))));
    expected += cat("d/", i, "/new=1 ");
  }
  t->drive(all.run());
  for (const auto& result : results) EXPECT_EQ(outcome(result->value()), "ok");
  EXPECT_EQ(t->list(""), expected);
}

TEST_P(StoreConformance, Probe_SucceedsAndLeavesNothing) {
  EXPECT_EQ(t->try_out(), "ok");
  EXPECT_EQ(t->list(""), "");
}

// The software of a machine that probes a store without end.
struct Prober {
  Prober(Env& env, const Settings& settings)
      : store(std::move(open_store(env, settings).value())), tasks(env) {
    for (int i = 0; i < 5; ++i) tasks.spawn("probe", probe_forever(*store, env.random));
  }
  static Task<void> probe_forever(Store& store, Random& random) {
    for (;;) EXPECT_EQ(outcome(co_await probe(store, random)), "ok");
  }
  std::unique_ptr<Store> store;
  TaskGroup tasks;
};

TEST(SimulatedStores, MachineKilledDuringCalls_CanUseTheStoreAfterItsRestart) {
  SimulatedDirectory directory;
  SimulatedS3 s3;
  for (SimulatedStore* t : std::initializer_list<SimulatedStore*>{&directory, &s3}) {
    t->store.reset();
    t->solo.kill();
    for (int millis = 1; millis < 40; ++millis) {
      t->solo.machine.boot([t](Env& env) { return std::make_shared<Prober>(env, t->settings); });
      t->solo.sim.run_for(std::chrono::milliseconds(millis));
      t->solo.kill();
    }
    t->open();
    EXPECT_EQ(t->try_out(), "ok");
  }
}

class S3Refusal : public StoreConformance {
 protected:
  // Checks that every call names `cause`, and none of the credentials.
  void expect_every_call_to_name(const std::string& cause) {
    std::vector<std::string> outcomes = t->every_call();
    outcomes.push_back(t->try_out());
    outcomes.push_back(t->put("large", std::string(16u << 20, 'x')));
    EXPECT_THAT(outcomes, Each(IsUnavailable(cause)));
    EXPECT_THAT(outcomes, Each(Not(HasSubstr(t->settings.secret_access_key))));
    EXPECT_THAT(outcomes, Each(Not(HasSubstr(t->settings.access_key_id))));
  }
};

INSTANTIATE_TEST_SUITE_P(All, S3Refusal, ::testing::Values("SimulatedS3", "Minio"), kNameOfKind);

TEST_P(S3Refusal, WrongKey_IsNamed) {
  t->settings.access_key_id = "ANOTHERKEYID";
  t->open();
  expect_every_call_to_name("does not know the access key id");
}

TEST_P(S3Refusal, WrongSecret_IsNamed) {
  t->settings.secret_access_key = "another-secret";
  t->open();
  expect_every_call_to_name("check the secret access key");
}

TEST_P(S3Refusal, WrongSessionToken_IsNamed) {
  t->settings.session_token = "another-token";
  t->open();
  expect_every_call_to_name("session token is invalid");
}

TEST_P(S3Refusal, WrongRegion_IsNamed) {
  t->settings.region = "eu-west-3";
  t->open();
  expect_every_call_to_name("the region or the endpoint is wrong");
  EXPECT_THAT(t->try_out(), HasSubstr("the bucket is in us-east-1"));
}

TEST_P(S3Refusal, MissingBucket_IsNotAMissingObject) {
  t->settings.store = "s3://another-bucket";
  t->open();
  expect_every_call_to_name("the bucket does not exist");
}

class LateClock final : public Clock {
 public:
  explicit LateClock(Clock& under) : under_(under) {}
  Nanos mono() const noexcept override { return under_.mono(); }
  Nanos boot() const noexcept override { return under_.boot(); }
  Nanos wall() const noexcept override { return under_.wall() - std::chrono::hours(1); }

 private:
  Clock& under_;
};

TEST_P(S3Refusal, ClockSkew_IsNamed) {
  Env& e = t->env();
  LateClock late(e.clock);
  Env env{e.executor, late,  e.timers,  e.random,  e.fs,     e.blocking,
          e.net,      e.log, e.process, e.signals, e.parking};
  t->store = std::move(open_store(env, t->settings).value());
  expect_every_call_to_name("clock skew");
  t.reset();
}

TEST(Minio, KilledServer_IsUnreachable) {
  if (Minio::program().empty()) GTEST_SKIP() << Minio::kHowToGet;
  MinioStore t;
  ASSERT_EQ(t.try_out(), "ok");
  t.minio->kill();
  EXPECT_THAT(t.try_out(), IsUnavailable("unreachable"));
}

}  // namespace
}  // namespace narad::objstore
