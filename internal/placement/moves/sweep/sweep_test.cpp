#include "internal/placement/moves/sweep/sweep.h"

#include <gtest/gtest.h>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/placement/moves/sweep/local_copy.h"
#include "pkg/base/text.h"
#include "pkg/seglog/digest.h"
#include "pkg/seglog/log.h"
#include "pkg/seglog/names.h"
#include "pkg/sim/solo.h"

namespace narad::moves {
namespace {

constexpr LogId kSweptLog{7};
constexpr Incarnation kSweptIncarnation{5};

// A log of `records` records, of which some lie in sealed segments.
void write_log(FileSystem& fs, const std::string& directory, int records,
               std::string_view what = "record ") {
  ASSERT_TRUE(make_directories(fs, directory));
  seglog::SegmentedLog::OpenOptions options;
  options.directory = directory;
  options.create_if_missing = true;
  options.fresh_id = kSweptLog;
  options.knobs.segment_bytes = 2'000;
  auto log = seglog::SegmentedLog::open(fs, options);
  ASSERT_TRUE(log) << log.error().text();
  for (int i = 0; i < records; ++i) {
    const std::string payload = cat(what, i, std::string(100, '.'));
    seglog::AppendBatch batch;
    batch.records.push_back({Sequence(0), {"", payload}});
    ASSERT_TRUE(log.value()->stage({batch}, UnixMillis(1'000'000 + i)));
    log.value()->publish();
  }
  ASSERT_TRUE(log.value()->close());
}

TEST(LocalCopy, ReadsIdentitySegmentsAndEndWithoutChangingAnything) {
  sim::Solo solo;
  FileSystem& fs = solo.machine.disk();
  write_log(fs, "/d/p", 50);
  const auto before = fs.list("/d/p").value();
  auto copy = read_local_copy(fs, "/d/p");
  ASSERT_TRUE(copy) << copy.error().text();
  EXPECT_EQ(copy.value().log, kSweptLog);
  EXPECT_EQ(copy.value().end, Offset(50));
  EXPECT_GT(copy.value().segments.size(), 2u);
  EXPECT_FALSE(copy.value().segments.back().sealed);
  EXPECT_TRUE(copy.value().segments.front().sealed);
  EXPECT_EQ(fs.list("/d/p").value(), before);
  // The same from frames alone, as after a crash that lost the watermark.
  ASSERT_TRUE(fs.remove("/d/p/hwm"));
  auto unmarked = read_local_copy(fs, "/d/p");
  ASSERT_TRUE(unmarked);
  EXPECT_EQ(unmarked.value().end, Offset(50));
  EXPECT_EQ(unmarked.value().log, kSweptLog);
}

// It came here by a move itself, and its marker has survived that the partition moved on.
TEST(LocalCopy, MRK_8_ItsOwnMarker_VouchesForNothing) {
  sim::Solo solo;
  FileSystem& fs = solo.machine.disk();
  write_log(fs, "/d/p", 50);
  MoveMarker marker;
  marker.source = "old";
  marker.self = "old";
  marker.incarnation = kSweptIncarnation;
  marker.promoted_hwm = Offset(50);
  marker.durable_at = UnixMillis(1);
  const std::string text = encode_marker_file(marker);
  ASSERT_TRUE(replace_file(fs, join_path("/d/p", kMoveMarkerFileName), as_bytes(text)));
  auto copy = read_local_copy(fs, "/d/p");
  ASSERT_TRUE(copy) << copy.error().text();
  Listing owner;
  owner.incarnation = kSweptIncarnation;
  owner.log = kSweptLog;
  owner.hwm = Offset(60);
  for (const LocalSegment& s : copy.value().segments) {
    owner.segments.push_back({s.base, s.bytes, s.sealed, s.mtime});
  }
  SweepTerms terms;
  terms.self = "old";
  const auto verdict = [&] { return classify_stale_copy(copy.value(), owner, terms).verdict; };
  EXPECT_EQ(verdict(), SweepVerdict::quarantine) << "the owner has none";
  owner.marker = marker;
  owner.marker->promoted_hwm = Offset(40);
  EXPECT_EQ(verdict(), SweepVerdict::quarantine) << "the owner's says less";
  owner.marker->promoted_hwm = Offset(50);
  EXPECT_EQ(verdict(), SweepVerdict::reclaim);
}

TEST(LocalCopy, EmptyDirectoryAndNoDirectory_AreToldApart) {
  sim::Solo solo;
  FileSystem& fs = solo.machine.disk();
  ASSERT_TRUE(make_directories(fs, "/d/p"));
  EXPECT_TRUE(read_local_copy(fs, "/d/p").value().empty_directory);
  ASSERT_TRUE(
      replace_file(fs, "/d/p/" + seglog::log_file_name(Offset(0), seglog::kFreshSuffix), {}));
  EXPECT_TRUE(read_local_copy(fs, "/d/p").value().empty_directory) << "an unfinished replica";
  EXPECT_EQ(read_local_copy(fs, "/d/q").error().code(), Errc::not_found);
}

// One topic with one partition, owned by "new".
class FakeMetastore final : public metastore::Proposer {
 public:
  explicit FakeMetastore(Env& env) : changed_(env) {}
  Task<Result<metastore::CommandResult>> propose(metastore::Command) override {
    co_return Error(Errc::unavailable, "not asked for here");
  }
  metastore::ViewPtr view() const override { return state; }
  Event& changed() override { return changed_; }
  Task<Result<RaftIndex>> barrier(Nanos) override {
    ++barriers;
    if (!leader_there) co_return Error(Errc::unavailable, "no leader");
    co_return RaftIndex(1);
  }
  metastore::LeaderView leader() const override { return {}; }
  bool caught_up() const override { return true; }

  metastore::ViewPtr state = std::make_shared<const metastore::State>();
  bool leader_there = true;
  int barriers = 0;

 private:
  Event changed_;
};

class FakeOwner final : public transfer::ReadCalls {
 public:
  Task<Result<Listing>> listing(std::string node, MoveRef move) override {
    asked.push_back(node);
    EXPECT_EQ(move.move_id, RaftIndex(0));
    if (error) co_return *error;
    co_return answer;
  }
  Task<Result<std::string>> chunk(std::string, MoveRef, Offset base, std::uint64_t from,
                                  std::uint64_t length) override {
    const Bytes bytes = file(base);
    if (garbles) co_return std::string(length, '?');
    co_return to_text(ByteView(bytes).subspan(from, length));
  }
  Task<Result<SegmentDigests>> digests(std::string, MoveRef, Offset base) override {
    if (has_freed) co_return Error(Errc::not_found, "no such segment");
    const Bytes bytes = file(base);
    seglog::BlockDigester digester(kSweptLog);
    digester.update(bytes);
    const auto blocks = digester.digests();
    SegmentDigests out{bytes.size(), {blocks.begin(), blocks.end()}};
    if (damaged) out.blocks.front().reset();
    co_return out;
  }
  Bytes file(Offset base) const {
    return read_file(*fs, join_path(directory, seglog::segment_name(base)), 1 << 20).value();
  }
  Listing answer;
  std::optional<Error> error;
  std::vector<std::string> asked;
  FileSystem* fs = nullptr;  // where its log lies
  std::string directory;
  bool damaged = false;    // it cannot vouch for its first block
  bool garbles = false;    // its bytes do not match its digests
  bool has_freed = false;  // its segments, since the listing
};

class FakePlace final : public StaleCopyStore {
 public:
  Task<Result<std::vector<StaleCopy>>> stale_copies() override {
    co_return std::vector<StaleCopy>{
        {{"orders", PartitionId(3)}, kSweptIncarnation, "disk", "/d/orders/3", "new", used}};
  }
  Task<Result<LocalCopy>> inspect(StaleCopy) override {
    events.emplace_back("inspect");
    if (unreadable) co_return *unreadable;
    co_return copy;
  }
  Task<Result<void>> reclaim(StaleCopy, LocalCopy seen) override {
    EXPECT_EQ(seen.end, copy.end);
    events.emplace_back("reclaim");
    if (refuse) co_return *refuse;
    co_return ok();
  }
  Task<Result<std::string>> quarantine(StaleCopy, LocalCopy, std::string reason) override {
    why = std::move(reason);
    events.emplace_back("quarantine");
    if (refuse) co_return *refuse;
    co_return std::string("/d/orders/3.quarantine");
  }
  bool clock_trusted() const override { return true; }
  Task<Result<bool>> has_copy(TopicPartition) override { co_return true; }
  void allow(RaftIndex) override {}
  void forbid(RaftIndex) override {}

  LocalCopy copy;
  bool used = true;
  std::optional<Error> unreadable, refuse;
  std::vector<std::string> events;
  std::string why;
};

struct SweepWorld {
  sim::Solo solo;
  FakeMetastore metastore{solo.env()};
  FakeOwner owner;
  FakePlace place;
  Sweep sweep{solo.env(), "old", metastore, owner, place};

  SweepWorld() {
    place.copy.log = kSweptLog;
    place.copy.segments = {{Offset(0), 100, false, UnixMillis(1)}};
    place.copy.end = Offset(10);
    owner.answer.incarnation = kSweptIncarnation;
    owner.answer.log = kSweptLog;
    owner.answer.hwm = Offset(12);
    owner.answer.segments = {{Offset(0), 120, false, UnixMillis(1)}};
    MoveMarker marker;
    marker.source = "old";
    marker.incarnation = kSweptIncarnation;
    marker.promoted_hwm = Offset(10);
    marker.durable_at = UnixMillis(1);
    owner.answer.marker = marker;
  }
  // Gives the copy and the owner logs of the same length.
  void write_logs(std::string_view owners_records) {
    FileSystem& fs = solo.machine.disk();
    write_log(fs, "/d/orders/3", 50);
    write_log(fs, "/owner", 50, owners_records);
    place.copy = read_local_copy(fs, "/d/orders/3").value();
    owner.fs = &fs;
    owner.directory = "/owner";
    owner.answer.opening = 5;
    owner.answer.hwm = owner.answer.marker->promoted_hwm = Offset(50);
    owner.answer.segments.clear();
    const auto theirs = read_local_copy(fs, "/owner");
    for (const LocalSegment& s : theirs.value().segments) {
      owner.answer.segments.push_back({s.base, s.bytes, s.sealed, s.mtime});
    }
  }
  // Answers how many copies stay for now.
  std::size_t run() {
    auto done = solo.run([this](Env&) { return sweep.run(); });
    EXPECT_TRUE(done);
    return done ? done.value() : 1'000;
  }
  using Events = std::vector<std::string>;
};

TEST(Sweep, SWP_2_the_owner_is_asked_before_the_copy_is_reclaimed) {
  SweepWorld world;
  EXPECT_EQ(world.run(), 0u);
  EXPECT_EQ(world.owner.asked, (SweepWorld::Events{"new"}));
  EXPECT_EQ(world.place.events, (SweepWorld::Events{"inspect", "reclaim"}));
  EXPECT_EQ(world.metastore.barriers, 1) << "its answer was confirmed behind a barrier";
  EXPECT_EQ(world.sweep.stats().reclaimed, 1u);
}

TEST(Sweep, SWP_2_QUA_3_what_the_owner_cannot_vouch_for_is_set_aside) {
  SweepWorld world;
  world.place.copy.end = Offset(11);
  world.run();
  EXPECT_EQ(world.place.events, (SweepWorld::Events{"inspect", "quarantine"}));
  EXPECT_EQ(world.sweep.stats().quarantined, 1u);
}

// This node's disk was set back and written on before another was promoted without it: as long as
// the owner's, and other records.
TEST(Sweep, CopyOfAnotherHistoryOrOfWhatIsDamagedThere_IsQuarantined) {
  enum : std::uint8_t { same, others, damaged };
  for (const auto there : {same, others, damaged}) {
    SweepWorld world;
    world.write_logs(there == others ? "others " : "record ");
    world.owner.damaged = there == damaged;
    world.run();
    EXPECT_EQ(world.place.events,
              (SweepWorld::Events{"inspect", there == same ? "reclaim" : "quarantine"}))
        << world.place.why;
  }
}

TEST(Sweep, OwnerGotItsLogFromAThirdNode_TheBytesDecide) {
  for (const bool same : {true, false}) {
    SweepWorld world;
    world.write_logs(same ? "record " : "others ");
    world.owner.answer.marker->source = "third";
    world.run();
    EXPECT_EQ(world.place.events, (SweepWorld::Events{"inspect", same ? "reclaim" : "quarantine"}));
  }
}

TEST(Sweep, OwnersBytesDoNotMatchItsDigest_TheCopyStays) {
  SweepWorld world;
  world.write_logs("others ");
  world.owner.garbles = true;
  EXPECT_EQ(world.run(), 1u);
  EXPECT_EQ(world.place.events, SweepWorld::Events{"inspect"});
}

TEST(Sweep, OwnerFreesItsOtherRecordsAfterTheListing_TheCopyStays) {
  SweepWorld world;
  world.write_logs("others ");
  world.owner.has_freed = true;
  EXPECT_EQ(world.run(), 1U);
  EXPECT_EQ(world.place.events, SweepWorld::Events{"inspect"});
}

TEST(Sweep, SWP_8_it_waits_while_it_cannot_know) {
  SweepWorld world;
  world.owner.error = Error(Errc::unreachable, "no answer");
  EXPECT_EQ(world.run(), 1u);
  EXPECT_TRUE(world.place.events.empty());
  world.owner.error.reset();
  world.place.unreadable = Error(Errc::unavailable, "disk");
  world.run();
  EXPECT_EQ(world.place.events, (SweepWorld::Events{"inspect"}));
  world.place.unreadable.reset();
  world.metastore.leader_there = false;
  world.run();
  EXPECT_EQ(world.place.events, (SweepWorld::Events{"inspect", "inspect"}));
  world.owner.answer.incarnation = Incarnation(6);
  world.run();
  EXPECT_EQ(world.sweep.stats().deferred, 4u);
  EXPECT_EQ(world.sweep.stats().reclaimed + world.sweep.stats().quarantined, 0u);
}

TEST(Sweep, NeverUsedPartition_NeedsNoOwnerButABarrier) {
  SweepWorld world;
  world.place.used = false;
  world.owner.error = Error(Errc::unreachable, "no answer");
  world.run();
  EXPECT_EQ(world.place.events, (SweepWorld::Events{"inspect", "quarantine"}))
      << "it holds records";
  world.place.copy.end = Offset(0);
  world.metastore.leader_there = false;
  world.run();
  EXPECT_EQ(world.sweep.stats().deferred, 1u);
  world.metastore.leader_there = true;
  world.run();
  EXPECT_EQ(world.sweep.stats().reclaimed, 1u);
  EXPECT_TRUE(world.owner.asked.empty());
}

TEST(Sweep, RefusedAct_CountsAsDeferred) {
  SweepWorld world;
  world.place.refuse = Error(Errc::conflict, "the topic was created again");
  world.run();
  EXPECT_EQ(world.sweep.stats().deferred, 1u);
  EXPECT_EQ(world.sweep.stats().reclaimed, 0u);
}

TEST(Sweep, RUN_8_SWP_1_every_thirtieth_tick) {
  SweepWorld world;
  int due = 0;
  for (int i = 1; i <= 90; ++i) {
    const bool now = world.sweep.tick();
    EXPECT_EQ(now, i % 30 == 0);
    due += now ? 1 : 0;
  }
  EXPECT_EQ(due, 3);
}

TEST(Sweep, ThatCannotDecide_IsDueAgainSoon_AndThenLessOften) {
  SweepWorld world;
  world.owner.error = Error(Errc::not_owner, "the flip is not applied yet");
  std::vector<Nanos> waits;
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(world.run(), 1u);
    const Nanos began = world.solo.sim.now();
    world.solo.run([&](Env&) { return world.sweep.until_due(); });
    waits.push_back(world.solo.sim.now() - began);
  }
  EXPECT_LT(waits[0], std::chrono::milliseconds(100));
  EXPECT_GT(waits[2], waits[0] * 3);
}

}  // namespace
}  // namespace narad::moves
