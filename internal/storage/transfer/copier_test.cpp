// Copier: following a growing log, with no move and no metastore.
#include "internal/storage/transfer/copier.h"

#include <gtest/gtest.h>

#include "internal/storage/transfer/source_for_test.h"
#include "pkg/sim/solo.h"

namespace narad::transfer {
namespace {

// An owner that commits `appends` records while it answers each chunk request.
class GrowingSource final : public ReadCalls {
 public:
  explicit GrowingSource(Env& env) : env_(env) {}

  Task<Result<Listing>> listing(std::string, MoveRef) override { co_return log.listing(); }
  Task<Result<std::string>> chunk(std::string, MoveRef, Offset base, std::uint64_t from,
                                  std::uint64_t length) override {
    co_await sleep_for(env_, std::chrono::milliseconds(1));
    log.append(appends);
    co_return log.chunk(base, from, length);
  }
  Task<Result<SegmentDigests>> digests(std::string, MoveRef, Offset base) override {
    co_return log.digests(base);
  }

  testing::SourceLog log;
  std::uint64_t appends = 0;

 private:
  Env& env_;
};

class Follower final : private CopyControl {
 public:
  static constexpr const char* kDirectory = "/copy";

  Follower(Env& env, ReadCalls& source)
      : context_{env, source, {1500, 3, 4000, 2000, std::chrono::seconds(1)}},
        never_(env),
        tasks(env),
        copier(context_, *this, tasks,
               {testing::kPartition, testing::kIncarnation, RaftIndex(0), "s"}) {}

  Task<Result<std::uint64_t>> pass() {
    if (!copier.is_open()) {
      NARAD_CO_TRY(co_await copier.open(kDirectory));
    }
    NARAD_CO_TRY(Listing listing, co_await copier.list());
    NARAD_CO_TRY(co_await copier.accept(std::move(listing)));
    co_return co_await copier.fetch_missing();
  }

 private:
  Task<void> abandoned() override { co_await never_.wait(); }

  CopyContext context_;
  Event never_;

 public:
  TaskGroup tasks;
  Copier copier;
};

class CopierTest : public ::testing::Test {
 protected:
  ~CopierTest() override {
    solo.run([this](Env&) { return follower.tasks.stop(); });
  }
  Result<std::uint64_t> pass() {
    return solo.run([this](Env&) { return follower.pass(); });
  }
  // Returns the records that the copy would have after a power cut.
  std::vector<std::string> durable_records() {
    auto fs = solo.machine.disk().clone();
    fs->power_cycle();
    seglog::SegmentedLog::OpenOptions options;
    options.directory = Follower::kDirectory;
    auto opened = seglog::SegmentedLog::open(*fs, std::move(options));
    EXPECT_TRUE(opened) << opened.error().text();
    if (!opened) return {};
    return testing::SourceLog::records(*fs, Follower::kDirectory, *opened.value()->view());
  }

  sim::Solo solo;
  GrowingSource source{solo.env()};
  Follower follower{solo.env(), source};
};

TEST_F(CopierTest, GrowingLog_IsCopiedDurablyAndEachByteOnce) {
  source.log.append(300);
  std::uint64_t fetched = 0;
  for (const std::uint64_t appends : {5, 5, 0}) {
    source.appends = appends;
    const auto copied = pass();
    ASSERT_TRUE(copied) << copied.error().text();
    EXPECT_GT(copied.value(), 0u);
    fetched += copied.value();
  }
  EXPECT_EQ(pass().value(), 0u);
  EXPECT_EQ(fetched, follower.copier.staging().listed_bytes());
  EXPECT_EQ(durable_records(), source.log.records());
}

TEST_F(CopierTest, SourceWithAnotherHistory_IsADivergenceAndChangesNothing) {
  source.log.append(50);
  const auto earlier = source.log.snapshot();
  source.log.append(50);
  ASSERT_TRUE(pass());
  const std::vector<std::string> original = source.log.records();
  source.log.set_back(earlier);
  source.log.append(100);

  const auto copied = pass();
  ASSERT_FALSE(copied);
  EXPECT_EQ(copied.error().code(), Errc::conflict);
  EXPECT_TRUE(follower.copier.diverged());
  EXPECT_EQ(durable_records(), original);
}

}  // namespace
}  // namespace narad::transfer
