#include "cmd/narad/cluster/replica_view.h"

#include <gmock/gmock.h>

#include "cmd/narad/cluster/cluster_view.h"

namespace narad::cli {
namespace {

using testing::HasSubstr;

TEST(ReplicaView, Explanation_ListsTheReplicasAndWhyCommitsWait) {
  const auto view = read_explanation(R"({"topic":"t","owner":"n1","owner_epoch":7,"min_in_sync":2,
    "commits_wait":"n2 is silent","replicas":[{"node":"n1","in_sync":true,"last_epoch":7,
    "next_offset":9},{"node":"n2","error":"no response"}]})");
  EXPECT_THAT(explanation_page(view.value()),
              HasSubstr("replicated in epoch 7, with min_in_sync 2\n"
                        "commits wait: n2 is silent\n\n"
                        "REPLICA  ROLE      IN SYNC  EPOCH  NEXT OFFSET  PROBLEM\n"
                        "n1       owner     yes          7            9\n"
                        "n2       follower  no           -            -  no response\n"));
}

TEST(ReplicaView, Promotion_SaysWhatIsLostAndWhatIsUnknown) {
  const auto view = read_replica_promotion(R"({"allowed":true,"to":"n3","next_offset":9,
    "lost_at_least":3,"unchecked":["n1","n2"]})");
  EXPECT_THAT(view.value().preview, HasSubstr("at least 3 committed messages"));
  EXPECT_THAT(view.value().preview, HasSubstr("on n1, n2 could not be checked"));
  EXPECT_EQ(read_replica_promotion(R"({"detail":"why"})").value().refusal, "why");
  EXPECT_EQ(read_replica_promotion("{}").error().code(), Errc::unknown_outcome);
}

TEST(ReplicaView, Members_ShowFollowersAndDoNotSuggestAResetOfReplicas) {
  const auto members = read_members(R"({"members":[{"id":"n1","status":"dead","owned_partitions":1,
    "owned_replicated_partitions":1,"followed_partitions":4,"out_of_sync_partitions":3}]})");
  const std::string table = members_table(members.value());
  EXPECT_THAT(table, HasSubstr("FOLLOWS  OUT OF SYNC\n"));
  EXPECT_THAT(table, HasSubstr("4            3\n"));
  EXPECT_THAT(table, HasSubstr("promote-replica"));
  EXPECT_THAT(table, testing::Not(HasSubstr("reset-partition")));
}

TEST(ReplicaView, Decommission_CountsTheReplicasThatAreLeft) {
  const auto members = read_members(R"({"members":[{"id":"n1","status":"alive","draining":true,
    "owned_partitions":3,"owned_replicated_partitions":2,"followed_partitions":4,
    "drain":{"leaving":false,"partitions":1,"unused":0,"inbound":0,"reasons":[]}}]})");
  EXPECT_THAT(members_table(members.value()), HasSubstr("decommissioned: 7 partitions left"));
  EXPECT_EQ(drain_line(members.value().at(0)), "n1: 7 partitions left");
}

}  // namespace
}  // namespace narad::cli
