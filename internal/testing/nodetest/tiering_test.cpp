// Tiered topics on four whole nodes and a simulated S3.
#include <gmock/gmock.h>

#include "internal/storage/partitions/partitions.h"
#include "internal/storage/tiering/format/chain.h"
#include "internal/storage/tiering/format/list_file.h"
#include "internal/testing/nodetest/tiering_for_test.h"

namespace narad::node {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST_F(Tiering, ExistingRecords_AreUploadedAndThenConsumedAndReplayedFromTheStore) {
  create_on({"n2"});
  produce(80);
  ASSERT_TRUE(alter(1000));
  sim.run_for(10s);
  EXPECT_THAT(local(2), SizeIs(1));
  EXPECT_EQ(row().remote.segments, objects().size());
  restart(2);  // so that nothing is cached
  sim.run_for(5s);
  EXPECT_THAT(payload_at(Offset(3)), ::testing::StartsWith("m3x"));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
  EXPECT_GT(running(2).node.metrics().counter("narad_tiering_fetched_bytes_total").value(),
            cache_bytes);
  EXPECT_LE(running(2).node.metrics().gauge("narad_tiering_cache_bytes").value(), cache_bytes);
}

TEST_F(Tiering, ChunkEvictsItsOwnIndex_IsStillRead) {
  cache_bytes = 1000;  // less than a chunk
  create_tiered({"n2"});
  restart(2);
  sim.run_for(5s);
  EXPECT_THAT(payload_at(Offset(3)), ::testing::StartsWith("m3x"));
}

TEST_F(Tiering, Segments_StayForTheLocalRetention) {
  create_on({"n2"});
  ASSERT_TRUE(alter(60'000));
  produce(80);
  EXPECT_THAT(local(2), SizeIs(objects().size() + 1));
  sim.run_for(1min);
  EXPECT_THAT(local(2), SizeIs(1));
}

TEST_F(Tiering, IdleActiveSegment_IsSealedAndUploadedOnEveryReplica) {
  create_tiered({"n2", "n3", "n4"});
  sim.run_for(11min);
  EXPECT_EQ(row().remote.end, Offset(sent.size()));
  for (int node = 2; node <= 4; ++node) EXPECT_EQ(local(node), local(2));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, TurnedOff_StopsUploadsAndKeepsEverything) {
  create_tiered({"n2"});
  ASSERT_TRUE(alter(0));
  const std::vector<std::string> before = objects();
  produce(60);
  EXPECT_EQ(objects(), before);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, NodeWithoutAStore_RefusesATieredTopic) {
  without_store = 1;
  restart(1);
  create_on({"n2"});
  const Error refusal = alter(1000).error();
  EXPECT_EQ(refusal.code(), Errc::invalid_argument);
  EXPECT_THAT(refusal.text(), HasSubstr("tiering.store"));
}

TEST_F(Tiering, StoreIsDown_SegmentsStayAndOnlyRemoteReadsFail) {
  create_tiered({"n2"});
  bucket.faults.down = true;
  produce(60);
  sim.run_for(1min);
  EXPECT_GT(local(2).size(), 3u);
  EXPECT_GT(running(2).node.metrics().gauge("narad_tiering_upload_lag_seconds", {"t", "0"}).value(),
            50);
  const Nanos began = sim.now();
  EXPECT_TRUE(replay(Offset(100)));
  EXPECT_LT(sim.now() - began, 100ms);
  for (const Error& error : {replay(Offset(0)).error(), consume_once(*this, 1, topic).error()}) {
    EXPECT_EQ(error.code(), Errc::unavailable);
    EXPECT_THAT(error.text(), HasSubstr("object store"));
  }
  bucket.faults.down = false;
  sim.run_for(1min);
  EXPECT_THAT(local(2), SizeIs(1));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, StoreIsDown_FollowersKeepTheirSegmentsToo) {
  create_tiered({"n2", "n3", "n4"});
  bucket.faults.down = true;
  produce(60);
  sim.run_for(10s);
  for (int node = 2; node <= 4; ++node) EXPECT_GT(local(node).size(), 3u) << node;
}

TEST_F(Tiering, StoreHangs_OtherPartitionsAreConsumedAtOnce) {
  create_tiered({"n2"});
  metastore::TopicPatch grow;
  grow.partitions = 2;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", grow)));
  sim.run_for(5s);
  s3.pause();
  for (int round = 0; round < 4; ++round) {
    produce_some(*this, topic, 1, 1);
    const Nanos began = sim.now();
    EXPECT_THAT(consume_once(*this, 1, topic).value(), SizeIs(1));
    EXPECT_LT(sim.now() - began, 100ms);
  }
  EXPECT_THAT(consume_once(*this, 1, topic).error().text(), HasSubstr("object store"));
}

TEST_F(Tiering, LongPollWhileTheStoreIsDown_WaitsForLocalMessagesAndThenFails) {
  create_tiered({"n2"});
  metastore::TopicPatch grow;
  grow.partitions = 2;
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", grow)));
  sim.run_for(5s);
  bucket.faults.down = true;
  for (const int node : {1, 2}) {
    api::ConsumeRequest request;
    request.topic = topic.name;
    request.incarnation = topic.incarnation;
    request.wait = 10s;
    const Nanos began = sim.now();
    EXPECT_THAT(on(node, broker(node).consume(request)).error().text(), HasSubstr("object store"));
    EXPECT_GE(sim.now() - began, 10s);
  }
}

TEST_F(Tiering, StoreReturnsOtherBytes_NoUploadIsRecorded) {
  create_on({"n2"});
  ASSERT_TRUE(alter(1000));
  bucket.faults.corrupt_body = sim::kAlways;
  produce(60);
  EXPECT_TRUE(row().remote.empty());
  EXPECT_GT(local(2).size(), 3u);
}

TEST_F(Tiering, AnotherStore_IsNeitherWrittenNorTrusted) {
  create_on({"n2"});
  ASSERT_TRUE(alter(60'000));
  produce(60);
  // No write is on its way just after a pulse.
  await_pulse();
  const auto ours = std::exchange(bucket.objects, {});
  sim.run_for(20s);
  produce(40);
  const std::vector<std::string> kept = local(2);
  sim.run_for(2min);
  EXPECT_EQ(local(2), kept);
  EXPECT_THAT(bucket.objects, IsEmpty());
  bucket.objects = ours;
  sim.run_for(30s);
  EXPECT_THAT(local(2), SizeIs(1));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, AnotherStoreGetsThePulseThatWasOnItsWay_NothingMoreIsWritten) {
  create_tiered({"n2"});
  const std::string latest = await_pulse();
  std::erase_if(bucket.objects, [&](const auto& object) { return object.first != latest; });
  const auto other = bucket.objects;
  sim.run_for(2min);
  EXPECT_EQ(bucket.objects, other);
}

TEST_F(Tiering, StoreIsUnmountedJustAfterItWasChecked_NoSegmentIsRemoved) {
  create_tiered({"n2"});
  const std::string first = local(2)[0];
  const auto ours = std::exchange(bucket.objects, {});
  produce(40);
  EXPECT_EQ(local(2)[0], first);
  bucket.objects = ours;
  sim.run_for(30s);
  EXPECT_THAT(local(2), SizeIs(1));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, ObjectVanishesWhileItsSegmentIsLocal_IsUploadedAgain) {
  create_on({"n2"});
  ASSERT_TRUE(alter(60'000));
  produce(60);
  const std::vector<std::string> before = objects();
  bucket.objects.erase(before[1]);
  sim.run_for(2min);
  EXPECT_EQ(objects(), before);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, LocalSegmentIsDamagedAfterItsUpload_IsReadFromTheStore) {
  create_on({"n2"});
  ASSERT_TRUE(alter(3'600'000));
  produce(60);
  ASSERT_TRUE(machine(2).disk().corrupt(local(2)[1], machine(2).disk().seen_size(local(2)[1]) - 10,
                                        std::byte{1}));
  restart(2);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, MissingObject_BlocksConsumersUntilAnOperatorGivesItUp) {
  for (const int owner : {2, 3}) {  // with the object's name in the list, and without a list
    sent.clear();
    create_tiered({"n2"});
    const tiering::RemoteSegment lost = segment_of(objects()[0]);
    bucket.objects.erase(objects()[0]);
    ASSERT_TRUE(move_to(*this, topic, owner));
    sim.run_for(1min);
    const Error error = consume_once(*this, 1, topic).error();
    EXPECT_EQ(error.code(), Errc::unavailable);
    give_up(error);
    EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(sent.size() - lost.end.value()));
    ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
    sim.run_for(10s);
  }
}

TEST_F(Tiering, MissingObjectOfUnknownName_LeavesTheEarlierOnesReadable) {
  create_tiered({"n2"});
  const tiering::RemoteSegment lost = segment_of(objects()[1]);
  bucket.objects.erase(objects()[1]);
  ASSERT_TRUE(move_to(*this, topic, 3));
  sim.run_for(5s);
  // A batch ends where the fetched part of an object does.
  std::size_t delivered = 0;
  auto batch = consume_once(*this, 1, topic);
  for (; batch && !batch.value().empty(); batch = consume_once(*this, 1, topic))
    delivered += batch.value().size();
  EXPECT_EQ(delivered, lost.base.value());
  ASSERT_FALSE(batch);
  EXPECT_THAT(batch.error().text(), HasSubstr("an object is missing"));
  EXPECT_GT(
      running(3).node.metrics().counter("narad_tiering_request_errors_total", {"get"}).value(), 0);
}

TEST_F(Tiering, DamagedObjectIsGivenUp_LosesOnlyTheDamagedFrame) {
  create_tiered({"n2"});
  std::string& object = bucket.objects.at(objects()[1]);
  object.at(segment_of(objects()[1]).segment_bytes - 10) ^= 1;
  restart(2);  // so that nothing is cached
  sim.run_for(5s);
  Result<std::optional<StoredRecord>> read = std::nullopt;
  for (Offset offset{0}; read && offset < row().remote.end; offset = offset.next())
    read = replay(offset);
  ASSERT_FALSE(read);
  EXPECT_THAT(read.error().text(), HasSubstr("is damaged"));
  give_up(read.error());
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(sent.size() - 1));
}

TEST_F(Tiering, SixteenThousandSegments_AreListedOnceAndThenOpenWithOneListingOfTheirEnd) {
  create_tiered({"n2"});
  sim.run_for(11min);
  const std::string prefix = parent_path(objects().back()) + '/';
  RemoteLog remote = row().remote;
  for (tiering::RemoteSegment next = segment_of(objects().back()); remote.segments < 16'000;) {
    next.previous = remote.last;
    next.base = std::exchange(next.end, next.end.next());
    bucket.objects[prefix + name_of(next)];
    remote = with_segment(remote, next);
  }
  const metastore::SetRemoteLog record{
      topic.name, topic.incarnation, id.partition, metastore::ownership_of(row()), 0, remote};
  ASSERT_TRUE(on(1, running(1).node.metastore().propose(record)).value().done());
  sim.run_for(1min);
  const std::string list = join_path(parent_path(local(2)[0]), tiering::kListName);
  EXPECT_THAT(tiering::decode_list(as_chars(machine(2).disk().seen_bytes(list).value())).segments,
              SizeIs(16'000));

  const std::uint64_t listings = bucket.listings[prefix];
  restart(2);
  produce(1);
  EXPECT_TRUE(replay(remote.end).value());
  EXPECT_EQ(bucket.listings[prefix], listings + 1);
  EXPECT_THAT(payload_at(Offset(3)), ::testing::StartsWith("m3x"));
}

TEST_F(Tiering, Move_CopiesOnlyLocalSegmentsAndQuarantinesNothing) {
  create_tiered({"n2"});
  ASSERT_TRUE(move_to(*this, topic, 3));
  sim.run_for(1min);
  EXPECT_THAT(local(3), SizeIs(1));
  EXPECT_FALSE(has_files(2));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, StaleCopyOfUploadedSegments_GoesOnlyIfTheStoreHasThem) {
  for (const bool intact : {true, false}) {
    create_on({"n2"});
    ASSERT_TRUE(alter(60'000));
    produce(60);
    ASSERT_TRUE(move_to(*this, topic, 3));
    kill(2);
    sim.run_for(2min);
    ASSERT_THAT(local(3), SizeIs(1));
    if (!intact) bucket.objects.erase(objects()[1]);
    start(2);
    sim.run_for(2min);
    EXPECT_EQ(has_files(2), !intact);
    EXPECT_EQ(segments_in(machine(2), "quarantine").empty(), intact);
    ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
    sim.run_for(10s);
  }
}

TEST_F(Tiering, FormerOwnersUncommittedRecord_DoesNotKeepItsCopyOfUploadedSegments) {
  create_tiered({"n2", "n3", "n4"});
  net.partition({machine(2).id()});
  Partition* const log = running(2).node.partitions().find_open(id)->log.get();
  CommitBatch batch{topic.incarnation, RaftIndex(0), OriginId(77), false, {}};
  batch.records.push_back({Sequence(1), message_for(topic, id.partition, "never committed")});
  running(2).tasks.spawn("commit", keep(log->commit(std::move(batch)),
                                        std::make_shared<std::optional<Result<CommitOutcome>>>()));
  sim.run_for(100ms);
  ASSERT_GT(log->view()->hwm, log->hwm());
  kill(2);
  net.heal();
  ASSERT_TRUE(sim.run_until(
      [&] { return row().replica_on("n1") != nullptr && row().in_sync == row().replicas; }, 5min));
  produce(40);
  start(2);
  sim.run_for(2min);
  EXPECT_THAT(segments_in(machine(2), "quarantine"), IsEmpty());
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, OwnerDies_ANewReplicaCopiesOnlyLocalSegments) {
  create_tiered({"n2", "n3", "n4"});
  kill(2);
  ASSERT_TRUE(sim.run_until(
      [&] { return row().replica_on("n1") != nullptr && row().in_sync == row().replicas; }, 5min));
  EXPECT_THAT(local(1), SizeIs(1));
  produce(40);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(Tiering, Retention_RemovesObjectsAndOrphansAlsoAfterAnOutage) {
  create_tiered({"n2", "n3"});
  const std::string first = objects()[0];
  bucket.faults.down = true;
  produce(40);
  ASSERT_TRUE(alter({}, 60'000));
  sim.run_for(90s);
  EXPECT_EQ(replay(Offset(0)).error().code(), Errc::gone);
  for (const int node : {2, 3}) EXPECT_THAT(local(node), SizeIs(1));
  bucket.faults.down = false;
  sim.run_for(30s);
  EXPECT_THAT(objects(), IsEmpty());
  bucket.objects[first] = "a late upload";
  sim.run_for(70s);
  EXPECT_THAT(objects(), IsEmpty());
}

TEST_F(Tiering, Retention_KeepsTheYoungerObjects) {
  create_tiered({"n2"});
  const Offset old_end(sent.size());
  sim.run_for(11min);  // which seals the active segment
  produce(80);
  ASSERT_TRUE(alter({}, 60'000));
  sim.run_for(10s);
  EXPECT_EQ(row().remote.start, old_end);
  EXPECT_THAT(objects(), SizeIs(row().remote.segments));
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(sent.size() - old_end.value()));
}

TEST_F(Tiering, OwnerIsRestoredFromABackup_ContinuesAfterTheUploadedRecords) {
  create_tiered({"n2"});
  const std::string directory = parent_path(local(2)[0]);
  std::map<std::string, Bytes> backup;
  for (const std::string& path : machine(2).disk().all_paths()) {
    if (path.starts_with(directory) && !path.ends_with('/'))
      backup[path] = machine(2).disk().seen_bytes(path).value();
  }
  produce(60);
  const Offset uploaded = row().remote.end;
  kill(2);
  ASSERT_TRUE(remove_tree(machine(2).disk(), directory));
  ASSERT_TRUE(make_directories(machine(2).disk(), directory));
  for (const auto& [path, bytes] : backup)
    ASSERT_TRUE(replace_file(machine(2).disk(), path, bytes));
  start(2);
  produce(1);
  sim.run_for(10s);
  EXPECT_THAT(payload_at(uploaded), ::testing::StartsWith("m140x"));
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(uploaded.value() + 1));
}

TEST_F(Tiering, FirstPartitionHasNeverHadAMessage_APurgeSucceeds) {
  topic = on(1, broker(1).create_topic(topic_spec("t", 2))).value();
  ASSERT_TRUE(alter(1000));
  ASSERT_TRUE(on(1, broker(1).produce(message_for(topic, PartitionId(1), "job"))));
  sim.run_for(30s);
  ASSERT_TRUE(row().remote.active() && !row().used);
  const auto purged = on(1, running(1).node.queues().purge(broker(1).view()->topics.get("t"), {}));
  ASSERT_TRUE(purged) << purged.error().text();
  EXPECT_EQ(purged.value().messages, 1U);
}

TEST_F(Tiering, DeletedTopic_LeavesNoObjectEvenAfterALateUpload) {
  create_tiered({"n2"});
  const std::string first = objects()[0];
  ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
  sim.run_for(10s);
  EXPECT_THAT(objects(), IsEmpty());
  bucket.objects[first] = "a late upload";
  sim.run_for(3min);
  EXPECT_THAT(objects(), IsEmpty());
  EXPECT_FALSE(
      broker(1).view()->deleted.find(metastore::deleted_id("t", topic.incarnation))->has_objects);
}

TEST_F(Tiering, Child_CopiesRemoteRecordsOfAClosedParent) {
  create_tiered({"n2"});
  restart(2);
  metastore::ChildSpec child{topic_spec("child", 1), {"t"}};
  child.link.from = metastore::CopyFrom::earliest;
  sim.run_for(5s);
  const Result<Topic> copy = on(1, broker(1).create_child(child));
  ASSERT_TRUE(copy) << copy.error().text();
  sim.run_for(10s);
  EXPECT_EQ(consume_all(*this, 1, copy.value()), sent);
}

TEST_F(Tiering, ResetFromTheStore_ContinuesAfterTheUploadedRecords) {
  create_tiered({"n2"});
  const Offset uploaded = row().remote.end;
  kill(2);
  sim.run_for(2min);
  ASSERT_TRUE(
      on(1, admin(1).reset_partitions({.partition = id, .from_store = true})).value().at(0).done());
  sim.run_for(5s);
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(uploaded.value()));
  produce(60);
  EXPECT_THAT(payload_at(uploaded), ::testing::StartsWith("m80x"));
  EXPECT_GT(row().remote.end, uploaded);
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(60));
}

TEST_F(Tiering, ResetFromTheStore_FindsUnrecordedObjectsBeforeItTakesACommit) {
  create_tiered({"n2"});
  kill(2);
  const std::string prefix = parent_path(objects().back()) + '/';
  tiering::RemoteSegment unrecorded = segment_of(objects().back());
  unrecorded.previous = row().remote.last;
  unrecorded.base = std::exchange(unrecorded.end, unrecorded.end.plus(1000));
  bucket.objects[prefix + name_of(unrecorded)];
  bucket.faults.down = true;
  sim.run_for(2min);
  ASSERT_TRUE(
      on(1, admin(1).reset_partitions({.partition = id, .from_store = true})).value().at(0).done());
  for (int produced = 0; produced < 2; ++produced) {  // before and after the new log is created
    EXPECT_THAT(replay(Offset(0)).error().text(), HasSubstr("being rebuilt"));
    EXPECT_THAT(consume_once(*this, 1, topic).error().text(), HasSubstr("being rebuilt"));
    produce(1);
  }
  bucket.faults.down = false;
  // The search itself must record the object. The store may fail before the next comparison.
  ASSERT_TRUE(sim.run_until([&] { return row().remote.version >= row().reset_id; }, 30s));
  EXPECT_EQ(row().remote.end, unrecorded.end);
  sim.run_for(30s);
  EXPECT_THAT(payload_at(unrecorded.end), ::testing::StartsWith("m80x"));
}

TEST_F(Tiering, ExhaustedRecordInTheStore_IsDeadLettered) {
  create_tiered({"n2"});
  const Topic dead = on(1, broker(1).create_topic(topic_spec("dead", 1))).value();
  const api::LeasedMessage failed = consume_once(*this, 1, topic).value().at(0);
  ASSERT_TRUE(
      on(1, broker(1).settle(topic.name, topic.incarnation, failed.handle, SettleMode::nack)));
  sim.run_for(2min);  // until nothing is cached
  metastore::TopicPatch patch;
  patch.retries.max_deliveries = 1;
  patch.retries.dead_letter_topic = "dead";
  ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
  sim.run_for(1min);
  EXPECT_THAT(consume_all(*this, 1, dead), ::testing::ElementsAre(failed.record.payload));
}

TEST_F(Tiering, ResetThatGivesUpTheStore_KeepsTheOldObjectsApart) {
  create_tiered({"n2"});
  const std::vector<std::string> old = objects();
  kill(2);
  sim.run_for(2min);
  ASSERT_TRUE(on(1, admin(1).reset_partitions({.partition = id, .gives_up_store = true}))
                  .value()
                  .at(0)
                  .done());
  sent.clear();
  produce(50);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
  ASSERT_TRUE(alter({}, 60'000));
  sim.run_for(3min);
  EXPECT_EQ(objects(), old);
}

}  // namespace
}  // namespace narad::node
