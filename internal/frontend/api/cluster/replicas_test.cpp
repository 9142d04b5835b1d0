// Tests of replicated topics in the API, and of an operator's promotion.
#include "internal/operations/interface/replicas.h"

#include <gmock/gmock.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/schema_for_test.h"

namespace narad::api {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

constexpr const char* kPromoteReplica = "/v1/cluster/partitions/orders/0/promote";

operations::ReplicaLog log_until(std::uint64_t epoch, std::uint64_t end,
                                 std::uint64_t committed = 0) {
  return {RaftIndex(epoch), Offset(end), Offset(committed)};
}

struct CannedReplicas : operations::Replicas {
  Task<operations::ReplicaSurvey> survey(TopicPartition, Assignment) override { co_return found; }
  Task<Result<>> promote(metastore::PromoteReplica entry) override {
    promoted.push_back(entry.node);
    co_return outcome;
  }
  Task<Result<wire::ReplicaComparison>> compare(TopicPartition, std::string page_token) override {
    compared.next_page_token = page_token + "+";
    co_return compared;
  }
  Options as_options(std::uint32_t default_factor) {
    Options options;
    options.replicas = this;
    options.default_replication_factor = default_factor;
    return options;
  }
  operations::ReplicaSurvey found;
  wire::ReplicaComparison compared;
  Result<> outcome = ok();
  std::vector<std::string> promoted;
};

// A cluster of n1, n2 and n3.
struct ThreeMembers : CannedReplicas, Fixture {
  explicit ThreeMembers(std::uint32_t default_factor = 1) : Fixture(as_options(default_factor)) {
    for (const char* id : {"n1", "n2", "n3"}) join(id, "d1");
  }
  void join(const std::string& id, const std::string& disk) {
    broker.apply(metastore::RegisterMember{
        id, "h:1", "h:2", disk, {disk}, UnixMillis(1), "1.0.0", kSupportedFeatureLevel});
  }
  std::string create(std::string_view name, std::string_view fields) {
    const auto r = post("/v1/topics", cat(R"({"partitions":1,"name":")", name, '"', fields, '}'));
    return cat(r.status, ' ', r.body);
  }
  std::string change(std::string body) {
    const auto r = patch("/v1/topics/orders", std::move(body));
    return cat(r.status, ' ', r.body);
  }
};

auto responds(int status, const std::string& part) {
  return testing::AllOf(testing::StartsWith(cat(status, ' ')), HasSubstr(part));
}

TEST(ReplicatedTopic, CreateAndChange_ShowTheNumbersAndTheReplicas) {
  ThreeMembers f;
  EXPECT_THAT(f.create("orders", R"(,"replication_factor":3)"),
              responds(201, R"("replication_factor":3,"min_in_sync":2)"));
  EXPECT_THAT(f.change(R"({"min_in_sync":3})"), responds(200, R"("min_in_sync":3)"));
  EXPECT_THAT(f.change(R"({"min_in_sync":0})"), responds(200, R"("min_in_sync":2)"));
  f.join("n2", "emptied");
  const std::string body = f.get("/v1/topics/orders").body;
  expect_fits("TopicWithStats", body);
  EXPECT_THAT(body, HasSubstr(R"("replica_nodes":["n1","n2","n3"],"in_sync_nodes":["n1","n3"],)"));
  EXPECT_THAT(f.change(R"({"min_in_sync":3})"), responds(409, "cannot rise"));
  EXPECT_THAT(f.get("/v1/cluster/members").body,
              HasSubstr(R"("followed_partitions":1,"out_of_sync_partitions":1)"));
}

TEST(ReplicatedTopic, ServersDefault_AppliesToChildrenButNotToReplicaChildren) {
  ThreeMembers f(3);
  EXPECT_THAT(f.create("orders", ""), responds(201, R"("replication_factor":3)"));
  EXPECT_THAT(f.create("child", R"(,"parent":"orders","min_in_sync":1)"),
              responds(201, R"("replication_factor":3,"min_in_sync":1)"));
  ASSERT_THAT(f.create("one", R"(,"replication_factor":1)"), responds(201, ""));
  ASSERT_THAT(f.create("copy", R"(,"parent":"one","replica":true)"), responds(201, ""));
  EXPECT_THAT(f.get("/v1/topics/one").body + f.get("/v1/topics/copy").body,
              Not(HasSubstr("in_sync")));
}

TEST(ReplicatedTopic, Child_TakesItsParentsCopiesUnlessItNamesOthers) {
  ThreeMembers f(1);
  ASSERT_THAT(f.create("orders", R"(,"replication_factor":3,"min_in_sync":3)"), responds(201, ""));
  EXPECT_THAT(f.create("same", R"(,"parent":"orders")"),
              responds(201, R"("replication_factor":3,"min_in_sync":3)"));
  EXPECT_THAT(f.create("zero", R"(,"parent":"orders","replication_factor":0)"),
              responds(201, R"("replication_factor":3,"min_in_sync":3)"));
  EXPECT_THAT(f.create("fewer", R"(,"parent":"orders","replication_factor":2)"),
              responds(201, R"("replication_factor":2,"min_in_sync":2)"));
}

TEST(ReplicatedTopic, BadNumbers_AreRefusedWithTheirLimits) {
  ThreeMembers f;
  for (const char* fields : {R"(,"replication_factor":8)", R"(,"replication_factor":-1)",
                             R"(,"min_in_sync":4294967297)"}) {
    EXPECT_THAT(f.create("orders", fields), responds(400, "between 1 and 7"));
  }
  EXPECT_THAT(f.create("orders", R"(,"min_in_sync":2)"), responds(400, "which is 1"));
  EXPECT_THAT(f.create("orders", R"(,"replication_factor":4)"), responds(400, "cluster has 3"));
  ASSERT_THAT(f.create("orders", R"(,"replication_factor":2)"), responds(201, ""));
  EXPECT_THAT(f.change(R"({"min_in_sync":3})"), responds(400, "which is 2"));
}

TEST(ReplicatedTopic, Factor_IsChangedWithinItsLimits) {
  ThreeMembers f;
  ASSERT_THAT(f.create("orders", R"(,"replication_factor":2)"), responds(201, ""));
  EXPECT_THAT(f.change(R"({"replication_factor":8})"), responds(400, "between 1 and 7"));
  EXPECT_THAT(f.change(R"({"replication_factor":4})"), responds(400, "cluster has 3"));
  EXPECT_THAT(f.change(R"({"replication_factor":3})"), responds(200, R"("replication_factor":3)"));
}

TEST(ReplicatedTopic, OneCopy_MayBeAskedForByItsNumbers) {
  ThreeMembers f;
  EXPECT_THAT(f.create("orders", R"(,"replication_factor":1,"min_in_sync":1)"), responds(201, ""));
  EXPECT_THAT(f.change(R"({"min_in_sync":1})"), responds(200, ""));
}

TEST(ReplicaRoutes, Explain_ShowsTheReplicasAndWhyCommitsWait) {
  ThreeMembers f(3);
  f.topic("orders");
  f.found.logs = {{"n1", log_until(5, 9)}, {"n2", Error(Errc::unreachable, "no response")}};
  f.found.waiting = "n2 is silent";
  f.broker.explanation = Explanation{};
  const std::string body = f.get("/v1/cluster/explain/orders/0").body;
  expect_fits("Explanation", body);
  EXPECT_THAT(body, HasSubstr(R"("min_in_sync":2,"commits_wait":"n2 is silent")"));
  EXPECT_THAT(body, HasSubstr(R"("in_sync":true,"error":"no response")"));
}

TEST(ReplicaRoutes, Promotion_NeedsConsentAndAnUnchangedPartition) {
  ThreeMembers f(3);
  f.topic("orders");
  f.found.logs = {{"n3", log_until(5, 9, 12)}};
  const auto ask = [&](std::string_view query) {
    const auto r = f.post(cat(kPromoteReplica, query));
    if (r.status == 200) expect_fits("ReplicaPromotion", r.body);
    return cat(r.status, ' ', r.body);
  };
  EXPECT_THAT(ask(""), responds(409, "loss_not_accepted"));
  EXPECT_THAT(ask("?dry_run=1&accept_loss=1"),
              responds(200, R"("promoted":false,"to":"n3","next_offset":9,"lost_at_least":3)"));
  EXPECT_THAT(ask("?dry_run=1&to=n2"), responds(200, R"("rule":"unreachable")"));
  EXPECT_THAT(ask("?accept_loss=1&to=n2"), responds(409, R"("code":"unreachable")"));
  EXPECT_THAT(ask("?accept_loss=1&version=1"), responds(409, R"("code":"changed")"));
  EXPECT_THAT(ask("?accept_loss=1&version=x"), responds(400, "version"));
  EXPECT_THAT(ask("?accept_loss=1&to="), responds(400, "must not be empty"));
  EXPECT_EQ(f.post("/v1/cluster/partitions/orders/9/promote?dry_run=1").status, 404);
  EXPECT_THAT(f.promoted, ElementsAre());
  EXPECT_THAT(ask("?accept_loss=1"), responds(200, R"("promoted":true)"));
  EXPECT_THAT(f.promoted, ElementsAre("n3"));
  f.outcome = Error(Errc::conflict, "another version");
  EXPECT_THAT(ask("?accept_loss=1"), responds(409, R"("code":"changed")"));
}

// In epoch 7, a owns the partition and c is out of sync.
Assignment row_with_c_behind() {
  Assignment row;
  row.owner_node = "a";
  row.used = true;
  row.owner_epoch = RaftIndex(7);
  row.replicas = {{"a", ""}, {"b", ""}, {"c", ""}};
  row.in_sync = {{"a", ""}, {"b", ""}};
  return row;
}

TEST(VerifyReplicas, Page_HasTheWorstResultAndFitsItsSchema) {
  ThreeMembers f(3);
  const auto page = [&] {
    const std::string body = f.post("/v1/cluster/partitions/t/0/verify?page_token=a", "").body;
    expect_fits("ReplicaComparison", body);
    return body;
  };
  f.compared.skipped["n1"] = "why";
  EXPECT_THAT(page(), HasSubstr(R"("result":"equal")"));
  f.compared.unchecked["n2"] = "why";
  EXPECT_THAT(page(), HasSubstr(R"("result":"incomplete")"));
  f.compared.differences.push_back({.nodes = {"n3"}});
  EXPECT_THAT(page(), HasSubstr(R"("result":"different")"));
  EXPECT_THAT(page(), HasSubstr(R"("next_page_token":"a+")"));
}

TEST(PromotionVerdict, EachSituation_NamesTheReplicaOrTheRule) {
  const auto judged = [](const operations::ReplicaSurvey& survey, const std::string& to = "") {
    const operations::PromotionVerdict v =
        operations::judge_promotion(row_with_c_behind(), survey, to);
    return v.allowed() ? v.to : v.rule;
  };
  const operations::ReplicaLog failing{RaftIndex(7), Offset(9), Offset(9), true};
  EXPECT_EQ(operations::judge_promotion({}, {}, "").rule, "not_replicated");
  EXPECT_EQ(judged({}, "d"), "no_replica");
  EXPECT_EQ(judged({}), "unreachable");
  EXPECT_EQ(judged({{{"a", log_until(7, 9)}}, "too few replicas"}), "owner_serves");
  EXPECT_EQ(judged({{{"a", log_until(5, 9)}}, ""}), "owner_serves");
  EXPECT_EQ(judged({{{"a", log_until(5, 9)}}, "b may have more"}), "a");
  EXPECT_EQ(judged({{{"a", operations::ReplicaLog{}}, {"c", log_until(5, 2)}}, ""}), "c");
  EXPECT_EQ(judged({{{"a", failing}, {"c", log_until(5, 2)}}, ""}), "c");
  const operations::ReplicaSurvey longer_but_older{{{"b", log_until(7, 4)}, {"c", log_until(5, 8)}},
                                                   ""};
  EXPECT_EQ(judged(longer_but_older), "b");
  EXPECT_EQ(judged(longer_but_older, "c"), "replica_ahead");
}

TEST(PromotionVerdict, MemberOnALostDisk_IsUncheckedAlthoughItsNodeResponds) {
  Assignment row = row_with_c_behind();
  row.replicas[1].disk = "new";
  const operations::ReplicaSurvey survey{{{"b", log_until(5, 1)}, {"c", log_until(5, 2)}}, ""};
  EXPECT_THAT(operations::judge_promotion(row, survey, "").unchecked, ElementsAre("a", "b"));
}

TEST(PromotionVerdict, SilentReplicaOutOfSync_IsNamedOnlyIfAMemberIsUnchecked) {
  Assignment row = row_with_c_behind();
  row.in_sync = {{"b", ""}};
  EXPECT_THAT(operations::judge_promotion(row, {{{"c", log_until(5, 2)}}, ""}, "").unchecked,
              ElementsAre("b", "a"));
  EXPECT_EQ(operations::judge_promotion(row, {{{"b", log_until(5, 2)}}, ""}, "").unchecked.size(),
            0U);
}

TEST(PromotionVerdict, AfterAQuorumRecovery_EvenARunningOwnerIsPromoted) {
  Assignment row = row_with_c_behind();
  row.in_sync.clear();
  const operations::ReplicaSurvey survey{{{"a", log_until(5, 9)}, {"b", log_until(5, 9)}}, ""};
  EXPECT_THAT(operations::why_commits_wait(row, 2, survey), HasSubstr("quorum recovery"));
  EXPECT_EQ(operations::judge_promotion(row, survey, "").to, "a");
  EXPECT_THAT(operations::judge_promotion(row, survey, "").unchecked, ElementsAre("c"));
}

TEST(WhyCommitsWait, OwnerNamesNoReason_TheSurveyDoes) {
  const Assignment row = row_with_c_behind();
  const operations::ReplicaSurvey alone{{{"a", log_until(7, 9)}}, ""};
  EXPECT_THAT(operations::why_commits_wait(row, 2, {}), HasSubstr("owner a does not report"));
  EXPECT_THAT(operations::why_commits_wait(row, 2, {{{"a", operations::ReplicaLog{}}}, ""}),
              HasSubstr("no usable log"));
  EXPECT_THAT(operations::why_commits_wait(row, 2, alone), HasSubstr("no working replica on b, c"));
  EXPECT_EQ(operations::why_commits_wait(row, 1, alone), "");
}

}  // namespace
}  // namespace narad::api
