// Buckets with versions, locks, rate limits and lifecycle rules, and old objects in them.
#include "internal/storage/tiering/format/pulse.h"
#include "internal/testing/nodetest/recorded_for_test.h"
#include "internal/testing/nodetest/store_safety_for_test.h"

namespace narad::node {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class OddBucket : public StoreSafety {
 protected:
  void expect_no_refused_write() {
    for (const auto& [key, writes] : bucket.writes) EXPECT_EQ(writes.refused, 0u) << key;
  }
  // Uploads several segments, which stay on the nodes for a minute.
  void upload_and_keep() {
    create_on({"n2", "n3", "n4"});
    ASSERT_TRUE(alter(60'000, 0));
    produce(80);
    ASSERT_GT(objects().size(), 3u);
  }
  void expect_local_segments(std::size_t count) {
    for (int node = 2; node <= 4; ++node) EXPECT_THAT(local(node), SizeIs(count)) << node;
  }
  operations::StoredTopic lose_disks_and_adopt() {
    restore(Backup(4));
    sim.run_for(10s);
    return adopt(false).value().topic.value();
  }
  // Leaves a position in the store, and none of the objects that it refers to.
  void consume_and_expire() {
    create_tiered({"n2"});
    ASSERT_EQ(consume_all(*this, 1, topic), sent);
    sim.run_for(10s);
    ASSERT_TRUE(alter({}, 60'000));
    sim.run_for(3min);
    ASSERT_TRUE(alter({}, 0));
    sim.run_for(5s);
    ASSERT_THAT(objects(), IsEmpty());
    ASSERT_THAT(keys_with("position.json"), SizeIs(1));
  }
  void expect_second_adoption_to_deliver_all() {
    lose_disks_and_adopt();
    topic = broker(1).view()->topics.get("t")->topic;
    produce(160);
    const Offset uploaded = row().remote.end;
    ASSERT_GT(uploaded, Offset(80));
    lose_disks_and_adopt();
    sim.run_for(10s);
    EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(uploaded.value()));
  }
};

TEST_F(OddBucket, NothingCanBeOverwritten_SegmentsLeaveAndPositionsAdvance) {
  bucket.versions_max = 1;
  create_tiered({"n2", "n3", "n4"});
  for (int round = 0; round < 2; ++round) {
    restart_all();
    produce(40);
    consume_all(*this, 1, topic);
    sim.run_for(30s);
  }
  expect_local_segments(1);
  expect_no_refused_write();
  EXPECT_THAT(troubles(), IsEmpty());
  EXPECT_LT(keys_with("/pulses/").size(), 60u);
  EXPECT_THAT(keys_with("position.json"),
              ElementsAre(HasSubstr(tiering::name_before(row().remote.end))));
}

TEST_F(OddBucket, NothingCanBeDeletedForLong_SegmentsLeaveAndThePulsesAreRemovedLater) {
  bucket.faults.keeps = true;
  create_tiered({"n2", "n3", "n4"});
  sim.run_for(10min);
  produce(40);
  expect_local_segments(1);
  ASSERT_GT(keys_with("/pulses/").size(), 1000u);
  EXPECT_LT(bucket.requests.remove, 12u);
  bucket.faults.keeps = false;
  sim.run_for(2min);
  EXPECT_LT(keys_with("/pulses/").size(), 60u);
}

TEST_F(OddBucket, OneWriteASecondToAKey_NoProbeIsRefusedAfterAnOutage) {
  bucket.write_interval = 1s;
  create_tiered({"n2", "n3", "n4"});
  bucket.faults.down = true;
  sim.run_for(10s);
  bucket.faults.down = false;
  ASSERT_TRUE(sim.run_until([&] { return keys_with("/probes/").size() > 1; }, 1min));
  sim.run_for(2min);
  expect_no_refused_write();
  EXPECT_THAT(troubles(), IsEmpty());
  EXPECT_THAT(keys_with("/probes/"), IsEmpty());
}

TEST_F(OddBucket, PositionOfAnEarlierCluster_SkipsNoNewMessage) {
  consume_and_expire();
  expect_second_adoption_to_deliver_all();
}

constexpr const char* kRuleToAnUnknownClass =
    "<Rule><ID>save</ID><Prefix></Prefix><Status>Enabled</Status><Transition><Days>30</Days>"
    "<StorageClass>OFFSITE</StorageClass></Transition></Rule>";

TEST_F(OddBucket, RuleToAnUnknownClass_SegmentsStayUntilItIsAcknowledged) {
  bucket.lifecycle = kRuleToAnUnknownClass;
  restart_all();
  upload_and_keep();
  sim.run_for(2min);
  expect_local_segments(objects().size() + 1);
  EXPECT_THAT(troubles(), Contains(HasSubstr("to the storage class \"OFFSITE\"")));
  ignored_rules = {"OFFSITE"};
  restart_all();
  sim.run_for(2min);
  expect_local_segments(1);
  EXPECT_THAT(troubles(), IsEmpty());
}

TEST_F(OddBucket, ObjectIsAStubInAnUnknownClass_IsNotReportedAsLost) {
  create_tiered({"n2"});
  const std::string key = objects().front();
  const std::string whole = std::exchange(bucket.objects.at(key), "");
  bucket.archived = {key};
  bucket.archive_class = "OFFSITE";
  restart_all();
  for (int i = 0; i < 5; ++i) {
    const auto got = consume_once(*this, 1, topic);
    EXPECT_TRUE(got ? got.value().empty() : got.error().code() == Errc::unavailable);
    sim.run_for(10s);
  }
  EXPECT_THAT(troubles(), ::testing::Not(Contains(HasSubstr("bytes instead of"))));
  bucket.objects.at(key) = whole;
  bucket.archived.clear();
  sim.run_for(1min);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(OddBucket, ObjectIsArchived_ItsSegmentStays) {
  upload_and_keep();
  bucket.archived = {objects().front()};
  bucket.archive_class = "UNKNOWN";
  sim.run_for(70s);
  expect_local_segments(objects().size() + 1);
  bucket.archive_class = "GLACIER";
  sim.run_for(30s);
  EXPECT_THAT(troubles(), Contains(HasSubstr("it is archived as \"GLACIER\"")));
  bucket.archived.clear();
  sim.run_for(90s);
  expect_local_segments(1);
  EXPECT_THAT(troubles(), IsEmpty());
}

TEST_F(OddBucket, ManifestIsUnusable_SegmentsStayUntilItIsWrittenAgain) {
  upload_and_keep();
  const std::string manifest = keys_with("manifest").at(0);
  bucket.versions_max = 1;
  bucket.objects[manifest] = "damaged";
  sim.run_for(90s);
  expect_local_segments(objects().size() + 1);
  bucket.objects.erase(manifest);
  sim.run_for(90s);
  expect_local_segments(1);
}

TEST_F(OddBucket, RuleForOldVersionsIsAnnounced_SegmentsLeaveIfTheRulesCanBeRead) {
  bucket.expiration = R"(expiry-date="Fri, 01 Jan 2100 00:00:00 GMT", rule-id="tidy")";
  bucket.lifecycle = "<Rule><ID>tidy</ID><NoncurrentVersionExpiration/></Rule>";
  upload_and_keep();
  sim.run_for(70s);
  expect_local_segments(1);
  EXPECT_THAT(troubles(), IsEmpty());
}

TEST_F(OddBucket, RuleIsNotAnnounced_SegmentsStayUntilAnOperatorIgnoresIt) {
  bucket.lifecycle = "<Rule><ID>tidy</ID><Expiration><Days>7</Days></Expiration></Rule>";
  upload_and_keep();
  sim.run_for(70s);
  expect_local_segments(objects().size() + 1);
  EXPECT_THAT(troubles(), Contains(HasSubstr("\"tidy\" will delete it")));
  ignored_rules = {"tidy"};
  restart_all();
  sim.run_for(10s);
  expect_local_segments(1);
  EXPECT_THAT(troubles(), IsEmpty());
}

// The bucket is from a cluster that overwrote its writer object and its positions. Node 2 had the
// topic, whose messages were all acked.
class BucketUpgrade : public OddBucket {
 protected:
  void SetUp() override {}
  void load(std::string_view name) {
    const Recording recording(name);
    recording.restore(*this);
    bucket.objects = recording.objects();
    ASSERT_THAT(keys_with("/pulses/"), IsEmpty());
    ASSERT_THAT(keys_with("position"), ElementsAre(EndsWith("/position.json")));
    writer = keys_with("/writer").at(0);
  }
  void upgrade() {
    start_all();
    topic = broker(1).view()->topics.get("t")->topic;
    sim.run_for(1min);
  }
  tiering::Pulse writer_pulse() { return tiering::decode_pulse(bucket.objects.at(writer)).value(); }

  std::string writer;  // the key of that object
};

TEST_F(BucketUpgrade, WriterObjectTakesNoMoreVersions_ThatIsNoFault) {
  load("bucket-consumed");
  bucket.versions_max = 5;
  bucket.writes[writer].versions = 5;
  upgrade();
  ASSERT_GT(bucket.writes[writer].refused, 0u);
  EXPECT_THAT(troubles(), IsEmpty());
  ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
  sim.run_for(10s);
  EXPECT_THAT(objects(), IsEmpty());
}

TEST_F(BucketUpgrade, CopyFromBeforeTheUpgrade_FindsTheWriterObjectClosedAndStopsDeletions) {
  load("bucket-consumed");
  ASSERT_FALSE(tiering::is_closing(writer_pulse()));
  upgrade();
  ASSERT_THAT(troubles(), IsEmpty());
  ASSERT_TRUE(tiering::is_closing(writer_pulse()));
  // Such a copy answers a pulse of another writer with the next serial.
  bucket.objects[writer] = tiering::encode_pulse({writer_pulse().serial + 1, 7});
  const std::vector<std::string> before = objects();
  EXPECT_TRUE(on(1, broker(1).delete_topic("t")));
  sim.run_for(1min);
  EXPECT_EQ(objects(), before);
  ASSERT_TRUE(on(1, store().claim()));
  sim.run_for(10s);
  EXPECT_THAT(objects(), IsEmpty());
}

TEST_F(BucketUpgrade, PlainPosition_GivesWayToTheNextOne) {
  load("bucket-consumed");
  upgrade();
  produce(80);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
  sim.run_for(2min);
  EXPECT_THAT(keys_with("position"), ElementsAre(HasSubstr("/acked-")));
}

TEST_F(BucketUpgrade, PlainPosition_IsAdoptedWithANote) {
  load("bucket-consumed");
  for (const auto& each : machines) each->disk().wipe();
  start_all();
  EXPECT_THAT(lose_disks_and_adopt().notes, ElementsAre(HasSubstr("cannot be verified")));
  sim.run_for(10s);
  topic = broker(1).view()->topics.get("t")->topic;
  EXPECT_THAT(consume_all(*this, 1, topic), IsEmpty());
  EXPECT_THAT(troubles(), IsEmpty());
}

TEST_F(BucketUpgrade, PlainPositionOfAnEarlierCluster_SkipsNoNewMessage) {
  load("bucket-expired");
  start_all();
  expect_second_adoption_to_deliver_all();
}

}  // namespace
}  // namespace narad::node
