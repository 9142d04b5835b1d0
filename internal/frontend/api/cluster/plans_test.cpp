// Tests of the routes for plans, pins and the layout, and of the service behind them.
#include <gtest/gtest.h>

#include "internal/cluster/metastore/rules/plan_rules.h"
#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/schema_for_test.h"
#include "internal/placement/plans/status.h"

namespace narad::api {
namespace {

using plans::Executed;
using plans::Placement;
using plans::PlanRequest;
using plans::PlanSummary;

Placement to(std::uint32_t partition, std::string node, std::string topic = "orders") {
  return {{std::move(topic), PartitionId(partition)}, std::move(node)};
}

// Members n1, n2 and n3. The four partitions of "orders" are on n1, and used.
struct Planning : SecuredFixture {
  static security::Options audited() {
    security::Options options;
    options.audit_file = "/audit.jsonl";
    return options;
  }
  Planning() : SecuredFixture(audited()) {
    NARAD_ASSERT(solo.run([this](Env&) { return security.audit().open(); }).has_value());
    as("admin");
    topic("orders", R"(,"partitions":4)");
    for (std::uint32_t p = 0; p < 4; ++p) {
      apply(metastore::MarkUsed{"orders", row(p).incarnation, PartitionId(p), "n1", "d1"});
    }
    for (const char* id : {"n2", "n3"}) {
      metastore::RegisterMember member{id, "h:1", "h:2", "b", {"d1", "d2"}, UnixMillis(1)};
      member.disk_paths = {"/data", "/mnt/b"};
      apply(member);
    }
  }
  void apply(const metastore::Command& command) {
    const auto result = broker.apply(command);
    NARAD_ASSERT(result.done(), result.text);
  }
  Assignment row(std::uint32_t p, std::string_view topic = "orders") const {
    return *broker.view()->assignment(topic, PartitionId(p));
  }
  void pass(std::size_t slots) {
    for (const auto& step : plan_steps(*broker.view(), {slots, 256}, UnixMillis(1))) apply(step);
  }
  void flip(std::uint32_t p) {
    const Assignment a = row(p);
    apply(metastore::ArmFreeze{"orders", a.incarnation, PartitionId(p), a.owner_node, a.move_id});
    apply(metastore::CompleteMove{"orders", a.incarnation, PartitionId(p), a.owner_node, a.move_id,
                                  row(p).freeze_epoch});
  }
  void die(const std::string& node) {
    apply(metastore::MarkDead{node, broker.view()->members.find(node)->stamp});
  }

  // Checks the response's status and schema, and decodes its body.
  template <class T>
  static T read(const http::Response& response, std::string_view schema, int status = 200) {
    EXPECT_EQ(response.status, status) << response.body;
    expect_fits(schema, response.body);
    auto value = plans::decode<T>(response.body);
    return value ? std::move(value.value()) : T{};
  }
  http::Response send(std::string_view path, const PlanRequest& request) {
    return post(cat("/v1/cluster/plans", path), plans::encode(request));
  }
  Executed execute(const PlanRequest& request, int status = 202) {
    return read<Executed>(send("", request), "PlanExecuted", status);
  }
  std::uint64_t start(const PlanRequest& request) {
    const Executed executed = execute(request);
    EXPECT_EQ(executed.outcome, "started");
    return executed.plan.value_or(PlanSummary{}).id;
  }
  PlanSummary summary(std::uint64_t id) {
    return read<PlanSummary>(get(cat("/v1/cluster/plans/", id)), "Plan");
  }
  static std::string states(const http::Response& response) {
    std::string out;
    const auto verified = read<plans::Verification>(response, "PlanVerification");
    for (const plans::EntryStatus& entry : verified.entries) {
      out += cat(to_string(entry.state), entry.why.empty() ? "" : ": ", entry.why, "\n");
    }
    return out;
  }
};

TEST(ExecutePlan, WrongEntries_AreAllNamedAndNothingIsChanged) {
  Planning f;
  f.die("n3");
  const PlanRequest request{{to(0, "n2"),
                             to(0, "n2", "nope"),
                             to(4, "n2"),
                             to(0, "n1"),
                             to(1, "n9"),
                             to(2, "n3"),
                             {{"orders", PartitionId(3)}, "n2", "/mnt/z"}},
                            {{"orders", "orders-copy"}},
                            5};
  const RaftIndex applied = f.broker.view()->applied;
  const Executed refused = f.execute(request, 409);
  std::string rules;
  for (const plans::Problem& p : refused.check.problems) {
    rules += cat(p.entry ? cat(*p.entry) : "-", ' ', p.rule, '\n');
  }
  EXPECT_EQ(rules,
            "- invalid_rate\n1 no_such_topic\n2 no_such_partition\n3 duplicate\n"
            "4 no_such_member\n5 target_dead\n6 no_such_disk\n");
  EXPECT_EQ(f.read<plans::PlanCheck>(f.send("/check", request), "PlanCheck"), refused.check);
  EXPECT_TRUE(
      f.send("", {{to(0, "n2"), to(2, "n3")}})
          .body.starts_with(
              R"({"error":"the plan was refused, and nothing was changed: entries[1], orders/2: node n3 is dead)"));
  EXPECT_EQ(f.broker.view()->applied, applied);
}

TEST(ExecutePlan, MalformedBody_Is400WithThePathOfTheField) {
  Planning f;
  const auto error = [&](std::string_view entry) {
    const auto response = f.post("/v1/cluster/plans", cat(R"({"entries":[)", entry, "]}"));
    EXPECT_EQ(response.status, 400);
    return f.error(response);
  };
  EXPECT_EQ(error(R"({"topic":"a","partition":0})"), "invalid json: entries[0].to is missing");
  EXPECT_EQ(error(R"({"topic":"a","partition":0,"node":"n2"})"),
            "invalid json: entries[0].node is not a known field");
  EXPECT_EQ(error(R"({"topic":"a","partition":4294967296,"to":"n2"})"),
            "invalid json: entries[0].partition must be a partition number");
  EXPECT_EQ(error("7"), "invalid json: entries[0] must be an object");
  std::string zeros;
  for (std::size_t i = 0; i < plans::kEntriesMax; ++i) zeros += "0,";
  EXPECT_EQ(f.post("/v1/cluster/plans", cat(R"({"entries":[)", zeros, "0]}")).status, 413);
}

TEST(ExecutePlan, Progress_IsShownUntilThePlanIsDone) {
  Planning f;
  const PlanRequest request{
      {{{"orders", PartitionId(0)}, "n2", "/mnt/b/"}, to(1, "n3"), to(2, "n1"), to(3, "n2")},
      {},
      4096,
      0xabc};
  const std::uint64_t id = f.start(request);
  f.pass(1);
  f.die("n3");
  EXPECT_EQ(f.row(0).target_disk, "d2");
  const PlanSummary running = f.summary(id);
  EXPECT_EQ(
      cat(running.state, ' ', running.user, ' ', running.done, running.moving, running.queued),
      "running admin 112");
  EXPECT_EQ(running.waiting_for, (std::vector<std::string>{
                                     "1 entry: the destination n3 is dead",
                                     "1 entry: queued (at most moves.max_in_flight run at once)"}));
  const std::string states = f.states(f.send("/verify", request));
  EXPECT_EQ(states,
            cat("moving\nnot_started: queued in plan ", id, ": the destination n3 is dead\n",
                "done\nnot_started: queued in plan ", id, "\n"));
  EXPECT_EQ(f.states(f.get(cat("/v1/cluster/plans/", id, "/verify"))), states);
  f.apply(metastore::RegisterMember{"n3", "h:1", "h:2", "b", {"d1"}, UnixMillis(2)});
  f.pass(2);
  for (const std::uint32_t p : {0u, 1u, 3u}) f.flip(p);
  EXPECT_EQ(f.states(f.send("/verify", request)), "done\ndone\ndone\ndone\n");
  const auto listed = f.read<std::vector<PlanSummary>>(f.get("/v1/cluster/plans"), "PlanList");
  ASSERT_EQ(listed.size(), 1u);
  EXPECT_EQ(cat(listed[0].state, ' ', listed[0].digest, ' ', listed[0].max_bytes_per_second),
            "done 2748 0");
  EXPECT_EQ(f.execute(request).outcome, "unchanged");
  EXPECT_EQ(f.get("/v1/cluster/plans/1").status, 404);
  EXPECT_EQ(f.get("/v1/cluster/plans/x").status, 400);
}

TEST(ExecutePlan, RepeatedAfterAnUnknownOutcome_IsOnePlanEvenIfThatWasCancelled) {
  Planning f;
  PlanRequest request{{to(0, "n2"), to(1, "n2")}, {}, 0, 0, 77};
  f.proposer.lose_answer = Error(Errc::unknown_outcome, "no response");
  EXPECT_EQ(f.send("", request).status, 503);
  f.proposer.lose_answer.reset();
  const Executed again = f.execute(request);
  EXPECT_EQ(again.outcome, "repeated");
  const std::uint64_t id = again.plan.value_or(PlanSummary{}).id;
  f.pass(1);
  // Without the request id, the same entries only change the throttle.
  EXPECT_EQ(f.execute({{to(1, "n2"), to(0, "n2")}, {}, 2048}).outcome, "repeated");
  EXPECT_EQ(f.row(0).move_rate, 2048u);
  EXPECT_EQ(f.execute({{to(1, "n2"), to(0, "n2")}}).outcome, "repeated");
  EXPECT_EQ(f.row(0).move_rate, 2048u) << "a request without a rate keeps the plan's";
  EXPECT_EQ(f.execute({{to(1, "n2"), to(0, "n2")}, {}, 0}).outcome, "repeated");
  EXPECT_EQ(f.row(0).move_rate, 0u) << "a rate of 0 lifts the limit";
  EXPECT_EQ(f.post(cat("/v1/cluster/plans/", id, "/cancel")).status, 200);
  EXPECT_EQ(f.execute(request).plan.value_or(PlanSummary{}).state, "cancelled");
  EXPECT_EQ(f.broker.view()->plans.size(), 1u);
  request.entries.pop_back();
  EXPECT_EQ(f.send("", request).status, 409);
}

TEST(ExecutePlan, RepeatedAfterAPartitionWasMovedAway_StartsANewPlan) {
  Planning f;
  const PlanRequest request{{to(0, "n1"), to(1, "n2")}};
  const std::uint64_t first = f.start(request);
  f.pass(1);
  const RaftIndex move = f.row(1).move_id;
  EXPECT_EQ(f.post("/v1/cluster/moves", R"({"topic":"orders","partition":0,"to":"n3"})").status,
            202);
  f.flip(0);
  EXPECT_TRUE(f.states(f.send("/verify", request)).starts_with("elsewhere: it was moved to n3"));
  EXPECT_NE(f.start(request), first);
  f.pass(1);
  EXPECT_EQ(f.row(0).target_node, "n1");
  EXPECT_EQ(f.row(1).move_id, move);
}

TEST(ExecutePlan, FailureBetweenParts_StartsNothingAndTheRetryGoesOn) {
  Planning f;
  PlanRequest request{{}, {}, 0, 0, 5};
  for (int t = 0; t < 11; ++t) {
    f.topic(cat("t", t), R"(,"partitions":100)");
    for (std::uint32_t p = 0; p < 100; ++p) request.entries.push_back(to(p, "n2", cat("t", t)));
  }
  f.proposer.before_apply = [&] { f.broker.refuse_write = Error(Errc::unavailable, "no leader"); };
  const auto failed = f.send("", request);
  EXPECT_EQ(failed.status, 503);
  EXPECT_NE(failed.body.find("the plan was not started"), std::string::npos) << failed.body;
  EXPECT_EQ(f.get("/v1/cluster/plans").body, "{\"plans\":[]}\n");
  f.broker.refuse_write.reset();
  EXPECT_EQ(f.summary(f.start(request)).entries, 1100u);
  EXPECT_EQ(f.broker.view()->plans.size(), 1u);
}

TEST(ExecutePlan, ReplicaChanges_CreateAChildInPlaceAndDetachItWithoutDeletingIt) {
  Planning f;
  PlanRequest more{{}, {{"orders", "copy"}}};
  for (std::uint32_t p = 0; p < 4; ++p) more.entries.push_back(to(p, "n3", "copy"));
  EXPECT_EQ(f.summary(f.start(more)).state, "done");
  EXPECT_TRUE(f.broker.view()->topics.find("copy")->topic.replica);
  EXPECT_EQ(f.row(3, "copy").owner_node, "n3");
  EXPECT_EQ(f.execute(more).outcome, "unchanged");
  f.topic("other");
  EXPECT_EQ(f.execute({{}, {{"orders", "other"}}}, 409).check.problems.at(0).rule, "topic_exists");
  for (int times = 0; times < 2; ++times) f.execute({{}, {{"orders", "copy", true}}});
  EXPECT_EQ(f.broker.view()->topics.find("copy")->topic.parent, "");
}

TEST(ExecutePlan, NewReplica_KeepsSettledMessagesAsItsParentDoes) {
  Planning f;
  ASSERT_EQ(f.patch("/v1/topics/orders", R"({"keep_acked_ms":5})").status, 200);
  PlanRequest more{{}, {{"orders", "copy"}}};
  for (std::uint32_t p = 0; p < 4; ++p) more.entries.push_back(to(p, "n3", "copy"));
  f.start(more);
  EXPECT_EQ(f.broker.view()->topics.find("copy")->topic.keep_acked, 5);
}

TEST(VerifyPlan, PartOfARunningPlan_IsOnItsWayWhileMovingOrQueued) {
  Planning f;
  f.start({{to(0, "n2"), to(1, "n2")}});
  f.pass(1);
  const PlanRequest part{{to(0, "n2"), to(1, "n2"), to(2, "n1"), to(3, "n2")}};
  std::vector<bool> on_its_way;
  for (const auto& e :
       f.read<plans::Verification>(f.send("/verify", part), "PlanVerification").entries) {
    on_its_way.push_back(plans::is_on_its_way(e));
  }
  EXPECT_EQ(on_its_way, (std::vector{true, true, false, false}));
}

TEST(VerifyPlan, OwnerLacksThePartitionsDisk_IsNotDone) {
  Planning f;
  f.apply(metastore::RegisterMember{"n1", "h:1", "h:2", "b", {"new"}, UnixMillis(2)});
  EXPECT_EQ(f.states(f.send("/verify", {{to(0, "n1")}})),
            "elsewhere: it is on disk d1, which n1 no longer has\n");
}

TEST(CancelPlan, ByEntries_TouchesOnlyThoseWithTheSameDestination) {
  Planning f;
  const PlanRequest request{{to(0, "n2"), to(1, "n2"), to(2, "n2"), to(3, "n2")}};
  const std::uint64_t id = f.start(request);
  f.pass(2);
  const std::uint64_t later = f.start({{to(3, "n3")}});
  const auto cancel = [&](const PlanRequest& which) {
    return f.read<plans::Cancelled>(f.send("/cancel", which), "PlanCancelled");
  };
  EXPECT_EQ(cancel({{to(0, "n2"), to(1, "n3")}}), (plans::Cancelled{{id}, 1, 0, {}}));
  EXPECT_EQ(f.summary(id).state, "running");
  f.die("n1");
  EXPECT_EQ(cancel(request), (plans::Cancelled{{id}, 0, 1, {{"orders", PartitionId(1)}}}));
  EXPECT_EQ(f.states(f.send("/verify", request)),
            cat("not_started: aborted by admin, who cancelled plan ", id, "\n",
                "moving: the owner n1 is dead\n", "not_started: plan ", id, " was cancelled\n",
                "elsewhere: plan ", later, " sends it to n3\n"));
  EXPECT_EQ(cancel(request), plans::Cancelled{});
  const std::string audit = to_text(read_file(f.solo.env().fs, "/audit.jsonl", 1 << 20).value());
  EXPECT_NE(audit.find(cat("plan ", id, ": 4 entries")), std::string::npos) << audit;
  EXPECT_NE(audit.find("cluster.plan.cancel"), std::string::npos) << audit;
}

TEST(RevertPlan, AfterTwoRuns_GoesBackToBeforeTheFirstWithThePinsOfThen) {
  Planning f;
  EXPECT_EQ(f.post("/v1/cluster/pins", R"({"topic":"orders","partition":1})").status, 200);
  const PlanRequest request{{to(0, "n2"), to(1, "n3"), to(2, "n1")}};
  const std::uint64_t first = f.start(request);
  f.pass(1);
  f.flip(0);
  EXPECT_EQ(f.post(cat("/v1/cluster/plans/", first, "/cancel")).status, 200);
  const std::uint64_t second = f.start(request);
  f.pass(1);
  f.flip(1);
  f.start(f.read<PlanRequest>(f.get(cat("/v1/cluster/plans/", second, "/revert")), "PlanRequest"));
  f.pass(2);
  f.flip(0);
  f.flip(1);
  for (std::uint32_t p = 0; p < 4; ++p) {
    EXPECT_EQ(f.row(p).owner_node, "n1") << p;
    EXPECT_EQ(f.row(p).pinned, p == 1) << p;
  }
}

TEST(Pins, OfAPartitionATopicOrAllTopics_AreCountedAndShownInTheLayout) {
  Planning f;
  const auto change = [&](const char* path, const char* body) {
    const auto changed =
        f.read<plans::PinsChanged>(f.post(cat("/v1/cluster/pins", path), body), "PinsChanged");
    return cat(changed.changed, " of ", changed.partitions);
  };
  EXPECT_EQ(change("", R"({"topic":"orders","partition":2})"), "1 of 1");
  EXPECT_EQ(change("", R"({"topic":"orders"})"), "3 of 4");
  EXPECT_EQ(change("/remove", R"({"topic":"orders","partition":0})"), "1 of 1");
  f.usage["n1"] = {{{"d1", "", 1000, 400}},
                   {{{"orders", PartitionId(1)}, 70, 5}, {{"gone", PartitionId(0)}, 1}}};
  const auto layout = f.read<plans::Layout>(f.get("/v1/cluster/layout?sizes=true"), "Layout");
  const std::vector<plans::LayoutPartition>& partitions = layout.topics.at(0).partitions;
  EXPECT_EQ(partitions.at(0),
            (plans::LayoutPartition{"n1", "d1", "", "", false, true, std::nullopt}));
  EXPECT_EQ(partitions.at(1), (plans::LayoutPartition{"n1", "d1", "", "", true, true, 70, 5}));
  EXPECT_EQ(layout.members.at(0).disks.at(0).free_bytes, 400u);
  EXPECT_EQ(layout.members.at(1).disks.at(1).path, "/mnt/b");
  EXPECT_EQ(change("/remove", R"({"topic":""})"), "3 of 4");
  EXPECT_EQ(f.post("/v1/cluster/pins", R"({"topic":""})").status, 400);
  EXPECT_EQ(f.post("/v1/cluster/pins/remove", "{}").status, 400);
  EXPECT_EQ(f.post("/v1/cluster/pins", R"({"topic":"nope"})").status, 404);
  EXPECT_EQ(f.post("/v1/cluster/pins", R"({"topic":"orders","partition":4})").status, 404);
}

TEST(PlanRoutes, WithoutALeader_OnlyTheListIsServed) {
  Planning f;
  f.proposer.refuse_barrier = Error(Errc::unavailable, "no leader");
  EXPECT_EQ(f.get("/v1/cluster/plans").status, 200);
  for (const char* path : {"", "/check", "/verify", "/cancel"}) {
    EXPECT_EQ(f.send(path, {{to(0, "n2")}}).status, 503) << path;
  }
}

}  // namespace
}  // namespace narad::api
