// Tests of the routes for fan-out children.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/topics/fanout.h"

namespace narad::api {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

using Ranges = Result<std::vector<metastore::OffsetRange>>;

Task<Ranges> answer(Ranges ranges) { co_return ranges; }

// A cluster with the topics "orders" and "audit". Each partition of a
// parent holds the offsets 5 to 8.
struct Children : SecuredFixture, Fanout {
  Children() {
    as("admin");
    api->set_fanout(*this);
    broker.apply(metastore::RegisterMember{"n2", "h:1", "c:1", "boot", {"d2"}, UnixMillis(1)});
    broker.read_ranges = [this](const metastore::TopicRowPtr& row) {
      ++reads;
      if (owner_error) return answer(*owner_error);
      return answer(
          std::vector(row->topic.partitions, metastore::OffsetRange{Offset(5), Offset(9)}));
    };
    topic("orders", R"(,"partitions":2,"retention_ms":604800000)");
    topic("audit");
  }
  Task<std::vector<ChildLag>> lag(metastore::ViewPtr, std::string) override { co_return lags; }

  static std::string text(const http::Response& r) { return cat(r.status, " ", r.body); }
  std::string attach(std::string body, std::string_view parent = "orders") {
    return text(post(cat("/v1/topics/", parent, "/children"), std::move(body)));
  }
  std::string create(std::string_view fields) {
    return text(post("/v1/topics", cat(R"({"name":"kid",)", fields, "}")));
  }
  std::string detach(std::string_view child = "audit") {
    return text(remove(cat("/v1/topics/orders/children/", child)));
  }
  void give(const std::string& name, const std::string& owner) {
    broker.edit(name).owner = owner;
    broker.store_edit();
  }

  std::vector<ChildLag> lags;
  std::optional<Error> owner_error;
  int reads = 0;
};

auto refused(int status, const std::string& why) {
  return testing::AllOf(StartsWith(cat(status, " ")), HasSubstr(why));
}

TEST(Children, AttachListAndDetach_ShowTheLink) {
  Children f;
  EXPECT_EQ(f.get("/v1/topics/orders/children").body, "{\"parent\":\"orders\",\"children\":[]}\n");
  const std::string attached = f.attach(R"({"child":"audit","delay_ms":500})");
  EXPECT_THAT(attached, StartsWith(R"(200 {"name":"orders")"));
  EXPECT_THAT(attached, HasSubstr(R"("role":"parent","children":["audit"])"));
  EXPECT_THAT(
      f.get("/v1/topics/audit").body,
      testing::ContainsRegex(R"("role":"child","parent":"orders","attach_epoch":"[0-9a-f]{16}",)"
                             R"("attach_offsets":.9,9.,"fanout_delay_ms":500,)"));
  f.lags = {{"audit", {3, std::nullopt}}};
  EXPECT_EQ(f.get("/v1/topics/orders/children").body,
            R"({"parent":"orders","children":[)"
            R"({"name":"audit","delay_ms":500,"lag_messages":3,"lag_complete":false}]})"
            "\n");
  f.lags = {{"audit", {3, 4}}};
  EXPECT_THAT(f.get("/v1/topics/orders/children").body,
              HasSubstr(R"("lag_messages":7,"lag_complete":true)"));
  EXPECT_EQ(f.detach(), "204 ");
  EXPECT_THAT(f.detach(), refused(404, "audit is not a child of orders"));
  EXPECT_THAT(f.detach("nobody"), refused(404, "child topic not found"));
  EXPECT_EQ(f.get("/v1/topics/nobody/children").status, 404);
}

TEST(Children, InvalidAttach_IsRefusedWithoutAskingTheOwners) {
  Children f;
  EXPECT_THAT(f.attach("{}"), refused(400, "child is required"));
  EXPECT_THAT(f.attach(R"({"child":"a/b"})"), refused(400, "child: invalid topic name"));
  EXPECT_THAT(f.attach(R"({"child":"orders"})"), refused(400, "its own parent"));
  EXPECT_THAT(f.attach(R"({"child":"audit","delay_ms":-1})"), refused(400, "the delay must be"));
  EXPECT_THAT(f.attach(R"({"child":"audit","delay_ms":31536000001})"), refused(400, "one year"));
  EXPECT_THAT(f.attach(R"({"child":"audit","fanout_delay_ms":1})"),
              refused(400, "calls the delay"));
  EXPECT_THAT(f.attach(R"({"child":"audit","from":"oldest"})"), refused(400, "from must be"));
  EXPECT_THAT(f.attach(R"({"child":"nobody"})"), refused(404, "child topic not found: nobody"));
  EXPECT_THAT(f.attach(R"({"child":"audit"})", "nobody"), refused(404, "parent topic not found"));
  EXPECT_EQ(f.get("/v1/topics/nobody/children").headers.get("X-Narad-Reason"), "topic_not_found");
  EXPECT_EQ(
      f.post("/v1/topics/nobody/children", R"({"child":"audit"})").headers.get("X-Narad-Reason"),
      "topic_not_found");
  EXPECT_THAT(f.attach(R"({"child":"audit","delay_ms":604800000})"), refused(409, "too short"));
  EXPECT_EQ(f.reads, 0);
}

TEST(Children, InvalidCreate_CreatesNothing) {
  Children f;
  EXPECT_THAT(f.create(R"("from":"earliest")"), refused(400, "from needs a parent"));
  EXPECT_THAT(f.create(R"("replica":true)"), refused(400, "replica needs a parent"));
  EXPECT_THAT(f.create(R"("parent":"kid")"), refused(400, "its own parent"));
  EXPECT_THAT(f.create(R"("parent":"orders","delay_ms":1)"), refused(400, "calls the delay"));
  EXPECT_THAT(f.create(R"("parent":"orders","replica":true,"fanout_delay_ms":1)"),
              refused(400, "a replica cannot have a delay"));
  EXPECT_THAT(f.create(R"("parent":"nobody")"), refused(404, "parent topic not found"));
  EXPECT_THAT(f.create(R"("parent":"orders","replica":true,"partitions":3)"),
              refused(409, "as many partitions"));
  EXPECT_THAT(f.create(R"("parent":"orders","schema":true)"), refused(409, "schemas"));
  f.owner_error = Error(Errc::owner_down, "node n2 is down");
  EXPECT_THAT(f.create(R"("parent":"orders")"), refused(503, "node n2 is down"));
  f.broker.cut_off = true;
  EXPECT_THAT(f.create(R"("parent":"orders")"), refused(503, "no leader"));
  EXPECT_FALSE(f.broker.view()->topics.contains("kid"));
  EXPECT_TRUE(f.broker.view()->topics.find("orders")->topic.children.empty());
}

TEST(Children, ReplicaFromEarliest_ShowsEachCopysNodeAndLag) {
  Children f;
  const std::string created = f.create(R"("parent":"orders","replica":true,"from":"earliest")");
  EXPECT_THAT(created, StartsWith(R"(201 {"name":"kid","id":")"));
  EXPECT_THAT(created, HasSubstr(R"(","partitions":2,)"));
  EXPECT_THAT(created,
              EndsWith("\"attach_offsets\":[5,5],\"replica\":true,\"keep_acked_ms\":3600000}\n"));
  f.lags = {{"kid", {4, std::nullopt}}};
  for (const char* target : {"/v1/topics/orders", "/v1/topics/kid"}) {
    const std::string body = f.get(target).body;
    EXPECT_THAT(body, HasSubstr(R"("copies":[{"topic":"orders","role":"parent","owner_node":"n1"},)"
                                R"({"topic":"kid","role":"replica","owner_node":"n2",)"
                                R"("lag_messages":4}])"));
    EXPECT_THAT(body, HasSubstr(R"({"topic":"kid","role":"replica","owner_node":"n1"}])"));
  }
  EXPECT_THAT(f.get("/v1/topics/audit").body, Not(HasSubstr("copies")));
}

TEST(Children, ResetOfAPartitionWithAReplica_NamesTheReplicaUnlessItsDiskIsLost) {
  Children f;
  ASSERT_THAT(f.create(R"("parent":"orders","replica":true)"), StartsWith("201"));
  PartitionReset& reset = f.broker.resets.emplace_back();
  reset.partition = {"orders", PartitionId(0)};
  reset.owner = "n1";
  const char* target = "/v1/cluster/partitions/orders/0/reset?dry_run=1";
  EXPECT_THAT(f.post(target).body, HasSubstr(R"("replicas":[{"topic":"kid","node":"n2"}])"));
  f.broker.apply(metastore::RegisterMember{"n2", "h:1", "c:1", "boot", {"new"}, UnixMillis(1)});
  EXPECT_THAT(f.post(target).body, Not(HasSubstr("replicas")));
}

TEST(Children, DefaultRetention_IsTheParents) {
  Children f;
  ASSERT_EQ(f.patch("/v1/topics/orders", R"({"retention_ms":-1})").status, 200);
  const std::pair<std::string_view, std::string_view> cases[] = {
      {R"("replica":true)", "0"},
      {R"("replica":true,"retention_ms":3600000)", "3600000"},
      {R"("replica":false)", "0"},
      {R"("retention_ms":3600000)", "3600000"}};
  for (const auto& [fields, retention] : cases) {
    EXPECT_THAT(f.create(cat(R"("parent":"orders",)", fields)),
                HasSubstr(cat(R"("retention_ms":)", retention, ",")));
    f.remove("/v1/topics/kid");
  }
}

TEST(Children, OwnerReplacedWhileItWasAsked_IsAskedAgain) {
  Children f;
  f.proposer.before_apply = [&f] {
    const Incarnation incarnation = f.broker.view()->topics.find("orders")->topic.incarnation;
    f.broker.apply(metastore::MarkUsed{"orders", incarnation, PartitionId(0), "n1", "d1"});
    f.broker.apply(metastore::ResetPartition{"orders", incarnation, PartitionId(0),
                                             f.broker.view()->applied, RaftIndex(0), "boot", "n2",
                                             "d2", LogId(1), "reset", "lost", UnixMillis(1)});
  };
  EXPECT_THAT(f.attach(R"({"child":"audit"})"), StartsWith("200 "));
  EXPECT_EQ(f.reads, 2);
}

TEST(Children, DelayChild_RefusesProducersAndAShorterRetention) {
  Children f;
  ASSERT_THAT(f.create(R"("parent":"orders","fanout_delay_ms":1)"), StartsWith("201 "));
  ASSERT_THAT(f.attach(R"({"child":"audit"})"), StartsWith("200 "));
  f.headers["Content-Type"] = "application/x-ndjson";
  for (const char* route : {"/produce", "/produce:batch"}) {
    EXPECT_THAT(Children::text(f.post(cat("/v1/topics/kid", route), R"({"value":1})")),
                refused(409, "direct produce to a delayed child topic is not allowed"));
    EXPECT_EQ(f.post(cat("/v1/topics/audit", route), R"({"value":1})").status, 202);
  }
  EXPECT_EQ(f.registry.counter("narad_produce_rejections_total", {"kid", "delayed_child"}).value(),
            2);
  EXPECT_EQ(f.patch("/v1/topics/orders", R"({"retention_ms":3600000})").status, 409);
}

TEST(Children, Rights_AreBothTopicsToAttachAndEitherToDetach) {
  Children f;
  f.add("ann", {{GrantAction::create, {"*"}}});
  f.add("bob", {{GrantAction::create, {"*"}}});
  f.add("eve", {});
  f.give("orders", "ann");
  f.give("audit", "bob");
  for (const char* user : {"ann", "bob"}) {
    f.as(user);
    EXPECT_THAT(f.attach(R"({"child":"audit"})"), StartsWith("403 "));
    f.as("admin");
    ASSERT_THAT(f.attach(R"({"child":"audit"})"), StartsWith("200 "));
    f.as("eve");
    EXPECT_THAT(f.detach(), refused(403, "owns neither orders nor audit"));
    f.as(user);
    EXPECT_EQ(f.detach(), "204 ");
  }
  EXPECT_THAT(f.create(R"("parent":"orders")"), StartsWith("403 "));
  f.as("ann");
  EXPECT_THAT(f.create(R"("parent":"orders")"), StartsWith("201 "));
}

TEST(Children, ParentThatThisNodeLearnsOfLate_IsStillProtected) {
  Children f;
  f.add("eve", {{GrantAction::create, {"*"}}});
  f.broker.on_catch_up = [&f] { f.broker.apply(creation("late", Incarnation(1), "ann")); };
  f.as("eve");
  EXPECT_THAT(f.create(R"("parent":"late")"), StartsWith("403 "));
}

TEST(Children, OwnerWhoMayNotConsumeTheParent_CannotReadItThroughAChild) {
  Children f;
  f.add("eve", {{GrantAction::create, {"*"}}, {GrantAction::consume, {"kid", "audit"}}});
  f.give("orders", "eve");
  f.give("audit", "eve");
  f.as("eve");
  EXPECT_THAT(f.create(R"("parent":"orders")"), refused(403, "no consume grant on orders"));
  EXPECT_THAT(f.attach(R"({"child":"audit"})"), refused(403, "no consume grant on orders"));
}

TEST(Children, NewOwner_IsSetOnlyByAnAdminAndTakesOverTheRights) {
  Children f;
  for (const char* user : {"ann", "eve"}) f.add(user, {{GrantAction::create, {"*"}}});
  f.give("orders", "eve");
  f.as("eve");
  EXPECT_EQ(f.patch("/v1/topics/orders", R"({"owner":"ann"})").status, 403);
  f.as("admin");
  EXPECT_EQ(f.patch("/v1/topics/orders", R"({"owner":"nobody"})").status, 400);
  EXPECT_THAT(f.patch("/v1/topics/orders", R"({"owner":"ann"})").body,
              HasSubstr(R"("owner":"ann")"));
  f.as("eve");
  EXPECT_THAT(f.create(R"("parent":"orders")"), StartsWith("403 "));
  f.as("ann");
  EXPECT_THAT(f.create(R"("parent":"orders")"), StartsWith("201 "));
}

}  // namespace
}  // namespace narad::api
