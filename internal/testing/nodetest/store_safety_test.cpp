// Restores, copies and misconfigured nodes of a cluster with tiered topics, and buckets that
// refuse.
#include "internal/storage/tiering/format/pulse.h"
#include "internal/testing/nodetest/store_safety_for_test.h"

namespace narad::node {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::IsSupersetOf;
using ::testing::Not;
using ::testing::SizeIs;
using ::testing::StartsWith;

TEST_F(StoreSafety, WholeClusterIsRestored_ContinuesAfterWhatWasUploadedSince) {
  create_tiered({"n2", "n3", "n4"});
  const Backup backup = back_up();
  produce(60);
  const Offset uploaded = row().remote.end;
  restore(backup);
  produce(1);
  EXPECT_THAT(payload_at(uploaded), StartsWith("m170x"));
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(uploaded.value() + 1));
  EXPECT_FALSE(row().remote.keeps_fork());
}

TEST_F(StoreSafety, BackupIsOlderThanTheFirstMessage_TheRestoredPartitionHasAllThatWasUploaded) {
  create_on({"n2"});
  ASSERT_TRUE(alter(1000));
  const Backup backup = back_up();
  produce(60);
  const Offset uploaded = row().remote.end;
  restore(backup);
  produce(1);
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(uploaded.value() + 1));
}

TEST_F(StoreSafety, RestoredWhileTheStoreIsDown_CommitsAndKeepsTheForkUntilItIsReleased) {
  create_tiered({"n2"});
  const Backup backup = back_up();
  const std::vector<std::string> common = objects();
  produce(60);
  std::vector<std::string> fork = objects();
  // The backup has the first 80 records.
  std::erase_if(fork, [](const std::string& key) { return segment_of(key).end <= Offset(80); });
  ASSERT_THAT(fork, Not(IsEmpty()));
  bucket.faults.down = true;
  restore(backup);
  produce(100);
  EXPECT_THAT(payload_at(Offset(80)), StartsWith("m140x"));
  bucket.faults.down = false;
  sim.run_for(1min);
  EXPECT_THAT(troubles(), Contains(StartsWith("n2 store fork:")));
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(180));

  ASSERT_TRUE(on(1, store().claim()));
  ASSERT_TRUE(alter({}, 60'000));
  sim.run_for(3min);
  EXPECT_THAT(objects(), IsSupersetOf(fork));
  EXPECT_THAT(objects(), Not(Contains(common.front())));
  ASSERT_TRUE(on(1, store().release_fork(id)));
  sim.run_for(10s);
  EXPECT_THAT(objects(), IsEmpty());
  EXPECT_THAT(troubles(), IsEmpty());
}

// The backup has 80 unsettled messages, most of them in the store.
class FreedSinceTheBackup : public StoreSafety {
 protected:
  void back_up_on(const std::vector<std::string>& nodes) {
    create_tiered(nodes);
    metastore::TopicPatch patch;
    patch.keep_acked = kKeepAckedNone;
    ASSERT_TRUE(on(1, broker(1).alter_topic("t", patch)));
    backup = back_up();
    end_of_backup = sent.size();
  }
  void finish_all() {
    ASSERT_EQ(consume_all(*this, 1, topic), sent);
    sent.clear();
    sim.run_for(1min);
    ASSERT_THAT(objects(), IsEmpty());
  }
  std::size_t count_losses() {
    std::size_t count = 0;
    for (int node = 1; node <= 4; ++node)
      count += machine(node).log().count("retention deleted records that no consumer had acked");
    return count;
  }

  Backup backup;
  std::size_t end_of_backup = 0;
};

TEST_F(FreedSinceTheBackup, AllObjects_AreSkippedWithoutAnOperator) {
  back_up_on({"n2", "n3", "n4"});
  const Offset uploaded = row().remote.end;
  finish_all();
  restore(backup);
  sim.run_for(10s);
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(end_of_backup - uploaded.value()));
  EXPECT_THAT(troubles(), Not(Contains(HasSubstr("store object"))));
  EXPECT_EQ(count_losses(), 0U);
}

TEST_F(FreedSinceTheBackup, MoreThanItHas_TheLaterUploadsAreDeliveredAgain) {
  back_up_on({"n2", "n3", "n4"});
  produce(60);
  finish_all();
  produce(60);
  const RemoteLog before = row().remote;
  ASSERT_GT(before.start.value(), end_of_backup);
  restore(backup);
  sim.run_for(10s);
  EXPECT_FALSE(row().remote.keeps_fork());
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(before.end.minus(before.start)));
  EXPECT_EQ(count_losses(), 0U);
}

TEST_F(FreedSinceTheBackup, RestoredClusterHasCommittedOthers_TheyAreKept) {
  back_up_on({"n2"});
  produce(60);
  finish_all();
  produce(60);
  bucket.faults.down = true;
  restore(backup);
  sent = produce_some(*this, topic, 0, 3);
  restart(2);
  bucket.faults.down = false;
  sim.run_for(1min);
  EXPECT_THAT(consume_all(*this, 1, topic), IsSupersetOf(sent));
  EXPECT_TRUE(row().remote.keeps_fork());
}

TEST_F(FreedSinceTheBackup, ObjectThatWasNotFreedIsMissingToo_ConsumersWaitForIt) {
  back_up_on({"n2"});
  const Offset freed = segment_of(objects().at(1)).end;
  ASSERT_TRUE(replay(Offset(0)));  // opens the partition
  ASSERT_TRUE(running(2).node.partitions().find_open(id)->delivery->purge(freed));
  sim.run_for(1min);
  ASSERT_EQ(segment_of(objects().at(0)).base, freed);
  bucket.objects.erase(objects().at(0));
  restore(backup);
  sim.run_for(10s);
  EXPECT_EQ(row().remote.start, freed);
  EXPECT_EQ(replay(freed).error().code(), Errc::unavailable);
}

TEST_F(FreedSinceTheBackup, Proof_IsStoredBeforeTheFirstDeletionAndReplacesTheLast) {
  back_up_on({"n2"});
  const std::string first = objects().at(0);
  ASSERT_TRUE(replay(Offset(0)));  // opens the partition
  ASSERT_TRUE(running(2).node.partitions().find_open(id)->delivery->purge(Offset(sent.size())));
  ASSERT_TRUE(sim.run_until([&] { return !bucket.objects.contains(first); }, 1min));
  EXPECT_THAT(keys_with("/settled-"), SizeIs(1));
  sent.clear();
  produce(60);
  finish_all();
  EXPECT_THAT(keys_with("/settled-"), SizeIs(1));
}

TEST_F(StoreSafety, OldBackupIsStarted_DeletesNothingUntilAnOperatorClaimsTheStore) {
  create_tiered({"n2"});
  const Backup backup = back_up();
  sim.run_for(1min);
  const std::vector<std::string> before = objects();
  restore(backup);
  ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
  sim.run_for(5min);
  EXPECT_EQ(objects(), before);
  EXPECT_THAT(troubles(), Contains(HasSubstr("store writer:")));
  ASSERT_TRUE(on(1, store().claim()));
  sim.run_for(10s);
  EXPECT_THAT(objects(), IsEmpty());
}

TEST_F(StoreSafety, CopyRunsBesideTheCluster_NeitherDeletes) {
  create_tiered({"n2"});
  const Backup backup = back_up();
  start_copy(backup);
  const std::vector<std::string> before = objects();
  Running& first = copy.front()->component<Running>();
  EXPECT_TRUE(answer_of(sim, first, first.node.broker().delete_topic("t")));
  sim.run_for(1min);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
  EXPECT_TRUE(on(1, store().claim()));  // in vain, while the copy runs
  EXPECT_TRUE(on(1, broker(1).delete_topic("t")));
  sim.run_for(1min);
  EXPECT_EQ(objects(), before);
}

TEST_F(StoreSafety, CopyUploadsOffsetsThatTheClusterHasPassed_TheClaimFindsTheFork) {
  create_tiered({"n2"});
  const Backup backup = back_up();
  bucket.faults.down = true;
  start_copy(backup);
  Running& first = copy.front()->component<Running>();
  for (int n = 0; n < 30; ++n) {
    const auto message = message_for(topic, id.partition, std::string(200, 'c'));
    ASSERT_TRUE(answer_of(sim, first, first.node.broker().produce(message)));
  }
  produce(60);
  // The copy uploads only after the cluster.
  for (const auto& machine : copy) machine->pause();
  bucket.faults.down = false;
  sim.run_for(1min);
  const std::size_t own = objects().size();
  for (const auto& machine : copy) machine->resume();
  sim.run_for(2min);
  stop_copy();
  ASSERT_GT(objects().size(), own);
  ASSERT_FALSE(row().remote.keeps_fork());
  ASSERT_TRUE(on(1, store().claim()));
  sim.run_for(10s);
  EXPECT_THAT(troubles(), Contains(StartsWith("n2 store fork:")));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(StoreSafety, ReadOnlyCluster_ReadsAndChangesNothing) {
  create_tiered({"n2"});
  read_only = true;
  restart_all();
  const auto before = bucket.objects;
  produce(60);
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
  ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
  sim.run_for(1min);
  EXPECT_EQ(bucket.objects, before);
}

TEST_F(StoreSafety, DefaultSettings_DeleteWithinAMinuteButNotAtOnce) {
  create_tiered({"n2"});
  pulse = 0s;
  restart_all();
  sim.run_for(1min);
  ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
  sim.run_for(20s);
  EXPECT_THAT(objects(), Not(IsEmpty()));
  sim.run_for(30s);
  EXPECT_THAT(objects(), IsEmpty());
}

TEST_F(StoreSafety, OwnerLosesItsStoreSetting_AnotherNodeTakesThePartition) {
  for (const std::vector<std::string>& nodes :
       {std::vector<std::string>{"n2"}, {"n2", "n3", "n4"}}) {
    sent.clear();
    create_tiered(nodes);
    without_store = 2;
    restart(2);
    sim.run_for(1min);
    EXPECT_NE(row().owner_node, "n2");
    EXPECT_THAT(troubles(), Contains(StartsWith("n2 store mismatch:")));
    EXPECT_EQ(consume_all(*this, 1, topic), sent);
    without_store = 0;
    restart(2);
    ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
    sim.run_for(20s);
  }
}

TEST_F(StoreSafety, FirstTieredTopicComesThroughANodeWithAWrongStore_IsRefusedAndLeavesNoTrace) {
  create_on({"n2"});
  on_old_store = 1;
  restart(1);
  sim.run_for(5s);
  EXPECT_THAT(alter(1000).error().text(), HasSubstr("the object store of node n1 is not that of"));
  EXPECT_THAT(bucket.objects, IsEmpty());
  metastore::TopicPatch patch;
  patch.local_retention_ms = 1000;
  ASSERT_TRUE(on(2, broker(2).alter_topic("t", patch)));
  produce(80);
  EXPECT_THAT(objects(), Not(IsEmpty()));
}

TEST_F(StoreSafety, OwnerMayReadButNotWrite_AnotherNodeTakesThePartition) {
  create_tiered({"n2"});
  bucket.faults.read_only_host = "n2";
  produce(40);
  sim.run_for(2min);
  EXPECT_NE(row().owner_node, "n2");
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(StoreSafety, BucketIsFullForEveryNode_NoPartitionMoves) {
  create_tiered({"n2"});
  bucket.faults.full = true;
  produce(40);
  sim.run_for(2min);
  EXPECT_EQ(row().owner_node, "n2");
  bucket.faults.full = false;
  sim.run_for(5min);
  EXPECT_THAT(troubles(), IsEmpty());
}

TEST_F(StoreSafety, OneNodeIsLeftOnTheOldBucket_NoMessageIsOnlyThere) {
  for (const int left : {2, 3}) {
    sent.clear();
    create_tiered({cat('n', left)});
    for (int i = 1; i <= 4; ++i) kill(i);
    for (const auto& [key, bytes] : std::map(bucket.objects)) bucket.objects["old/" + key] = bytes;
    on_old_store = left;
    start_all();
    produce(60);
    sim.run_for(1min);
    EXPECT_THAT(troubles(), Contains(HasSubstr("store mismatch:")));
    on_old_store = 0;
    kill(left);
    std::erase_if(bucket.objects,
                  [](const auto& object) { return object.first.starts_with("old/"); });
    start(left);
    sim.run_for(1min);
    EXPECT_EQ(consume_all(*this, 1, topic), sent);
    ASSERT_TRUE(on(1, store().claim()));
    ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
    sim.run_for(20s);
  }
}

TEST_F(StoreSafety, EveryDiskIsLost_ANewClusterAdoptsTheTopic) {
  create_tiered({"n2", "n3", "n4"});
  ASSERT_TRUE(on(1, broker(1).put_schema({"t", topic.incarnation, 1, "true"})));
  const std::size_t acked = consume_all(*this, 1, topic).size();
  produce(60);
  sim.run_for(10s);
  const Offset uploaded = row().remote.end;
  restore(Backup(4));
  sim.run_for(10s);

  const operations::StoredTopic found = adopt(true).value().topic.value();
  EXPECT_EQ(std::pair(found.name, found.outcome),
            std::pair(std::string("t"), std::string("adoptable")));
  EXPECT_EQ(found.partitions.at(0).offsets.to, uploaded);
  EXPECT_FALSE(broker(1).view()->topics.contains("t"));
  EXPECT_EQ(adopt(false).value().topic.value().outcome, "adopted");
  EXPECT_EQ(adopt(false).value().topic.value().outcome, "present");
  const metastore::TopicRowPtr adopted = broker(1).view()->topics.get("t");
  EXPECT_EQ(adopted->topic.replication_factor, 3u);
  EXPECT_THAT(adopted->schemas, SizeIs(1));
  produce(60);
  EXPECT_THAT(payload_at(uploaded), StartsWith("m170x"));
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(uploaded.value() - acked + 60));
  produce(20);
  EXPECT_GT(row().remote.end, uploaded);
  EXPECT_THAT(troubles(), IsEmpty());
}

TEST_F(StoreSafety, TieredTopicHasNoMessage_IsAdoptedToo) {
  create_on({"n2"});
  ASSERT_TRUE(alter(1000));
  sim.run_for(10s);
  restore(Backup(4));
  sim.run_for(10s);
  EXPECT_EQ(adopt(false).value().topic.value().outcome, "adopted");
  produce(60);
  EXPECT_THAT(objects(), Not(IsEmpty()));
  EXPECT_EQ(consume_all(*this, 1, topic), sent);
}

TEST_F(StoreSafety, AdoptionWhileTheWriterObjectChanges_IsRefused) {
  create_tiered({"n2"});
  const std::string key = tiering::writer_key(broker(1).view()->store_id);
  restore(Backup(4));
  sim.run_for(10s);
  sim.after(1s, sim::kWorld, "pulse",
            [&](bool) { bucket.objects[key] = tiering::encode_pulse({1000, 7}); });
  EXPECT_THAT(adopt(false).error().text(), HasSubstr("another cluster is writing"));
  EXPECT_EQ(broker(1).view()->store_id, 0u);
}

TEST_F(StoreSafety, AdoptionWhileTheClusterRuns_IsRefused) {
  create_tiered({"n2"});
  const Backup backup = back_up();
  restore(Backup(4));
  start_copy(backup);
  EXPECT_THAT(adopt(false).error().text(), HasSubstr("another cluster is writing"));
}

TEST_F(StoreSafety, LifecycleRule_KeepsTheSegmentsThatItWouldDeleteTooEarly) {
  create_on({"n2"});
  bucket.expiration = R"(expiry-date="Fri, 01 Jan 2100 00:00:00 GMT", rule-id="tidy")";
  ASSERT_TRUE(alter(1000, 0));
  produce(80);
  EXPECT_THAT(local(2), SizeIs(objects().size() + 1));
  EXPECT_THAT(troubles(), Contains(HasSubstr("\"tidy\" will delete it on 2100-01-01")));
  ASSERT_TRUE(alter({}, 86'400'000));
  sim.run_for(1min);
  EXPECT_THAT(local(2), SizeIs(1));
  bucket.expiration.clear();
  sim.run_for(2s);
  EXPECT_THAT(troubles(), IsEmpty());
}

TEST_F(StoreSafety, DeletionsAreRefusedForGood_TheAttemptsBecomeRare) {
  create_tiered({"n2"});
  bucket.faults.keeps = true;
  ASSERT_TRUE(on(1, broker(1).delete_topic("t")));
  sim.run_for(3min);
  const std::string prefix = tiering::topic_prefix(broker(1).view()->store_id, topic.incarnation);
  const std::uint64_t before = bucket.listings[prefix];
  sim.run_for(10min);
  EXPECT_EQ(bucket.listings[prefix] - before, 2u);
}

TEST_F(StoreSafety, SeveralObjectsAreLost_OneCommandGivesThemUp) {
  create_tiered({"n2"});
  const std::vector<std::string> all = objects();
  const Offset end = segment_of(all[2]).end;
  for (std::size_t n = 0; n < 3; ++n) bucket.objects.erase(all[n]);
  restart(2);
  sim.run_for(5s);
  EXPECT_THAT(consume_once(*this, 1, topic).error().text(),
              HasSubstr(cat("offsets 0 to ", end.value() - 1)));
  EXPECT_THAT(troubles(), Contains("n2 store object: one of t/0 is missing or damaged"));
  EXPECT_THAT(on(1, store().give_up(id, {}, true)).value(), SizeIs(1));
  EXPECT_FALSE(consume_once(*this, 1, topic));
  ASSERT_TRUE(on(1, store().give_up(id, {}, false)));
  sim.run_for(5s);
  EXPECT_THAT(consume_all(*this, 1, topic), SizeIs(sent.size() - end.value()));
}

TEST_F(StoreSafety, StoreRefuses_ClientsLearnTheCauseButNotItsAddress) {
  create_tiered({"n2"});
  bucket.faults.denied = true;
  const std::string text = consume_once(*this, 1, topic).error().text();
  EXPECT_THAT(text, HasSubstr("permission is denied"));
  EXPECT_THAT(text, Not(HasSubstr("s3")));
  sim.run_for(5s);
  EXPECT_THAT(troubles(), Contains(StartsWith("n2 object store: permission is denied")));
  EXPECT_EQ(row().owner_node, "n2") << "the store fails for all nodes alike";
}

}  // namespace
}  // namespace narad::node
