// Tests of the decommission, safe-to-stop, rebalance and explain routes. The decisions are canned
// here; internal/placement/balancer/operations_test.cpp tests how they are made.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/cluster/operation_json.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/schema_for_test.h"
#include "internal/frontend/responses/placement.h"
#include "internal/frontend/responses/quarantine.h"

namespace narad::api {
namespace {

constexpr const char* kN3 = "/v1/cluster/members/n3/decommission";

DrainVerdict waiting_n3() {
  return {"n3",
          true,
          false,
          4,
          1,
          2,
          {{DrainRule::owns_partitions, "owns 4 partitions, 3 on the way"},
           {DrainRule::ingress_backlog, "its ingress WAL holds 7 messages"}}};
}
DrainVerdict hopeless_n3() {
  return {"n3",
          false,
          false,
          4,
          0,
          0,
          {{DrainRule::dead_owner, "n3 is dead and owns 4 partitions", true},
           {DrainRule::owns_partitions, "owns 4 partitions"},
           {DrainRule::min_voters, "needs 3: add a node first", true}}};
}
DrainOutcome accepted() {
  DrainOutcome out;
  out.accepted = true;
  out.verdict = waiting_n3();
  return out;
}

// With an account of what was asked.
struct AuditedOperations : SecuredFixture {
  AuditedOperations() : SecuredFixture(with_file()) {
    NARAD_ASSERT(solo.run([this](Env&) { return security.audit().open(); }).has_value());
    as("admin");
    broker.calls.clear();
  }
  static security::Options with_file() {
    security::Options options;
    options.audit_file = "/audit.jsonl";
    return options;
  }
  std::string last_line() {
    std::string all = to_text(read_file(solo.env().fs, "/audit.jsonl", 1 << 20).value());
    NARAD_ASSERT(all.ends_with('\n'));
    all.pop_back();
    return all.substr(all.rfind('\n') + 1);
  }
};

bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

// ---- decommission -----------------------------------------------------------------------------

TEST(Decommission, Accepted_Is204WithoutBody_AlsoIfItHolds) {
  Fixture f;
  f.broker.departure = accepted();
  for (const bool already : {false, true}) {
    f.broker.departure.value().already = already;
    const auto response = f.post(kN3);
    EXPECT_EQ(response.status, 204);
    EXPECT_EQ(response.body, "");
  }
  EXPECT_EQ(f.post(cat(kN3, "?wal_lost=1")).status, 204);
  EXPECT_EQ(f.broker.calls, (std::vector<std::string>{"decommission n3", "decommission n3",
                                                      "decommission n3 wal_lost"}));
}

TEST(Decommission, DEC_17_Hopeless_Is409WithEveryReasonThatWouldNotPass) {
  Fixture f;
  DrainOutcome refused;
  refused.verdict = hopeless_n3();
  f.broker.departure = refused;
  const auto response = f.post(kN3);
  EXPECT_EQ(response.status, 409);
  EXPECT_EQ(response.body,
            R"({"error":"member n3 cannot be decommissioned: n3 is dead and owns 4 partitions; )"
            R"(needs 3: add a node first","code":"dead_owner","reasons":[)"
            R"({"rule":"dead_owner","detail":"n3 is dead and owns 4 partitions",)"
            R"("code":"owner_dead","message":"n3 is dead and owns 4 partitions"},)"
            R"({"rule":"min_voters","detail":"needs 3: add a node first",)"
            R"("code":"below_min_voters","message":"needs 3: add a node first"}]})"
            "\n");
}

TEST(Decommission, DEC_18_DryRun_AnswersTheVerdictAndOrdersNothing) {
  Fixture f;
  f.broker.verdict = hopeless_n3();
  auto response = f.post(cat(kN3, "?dry_run=1&wal_lost=true"));
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body,
            R"({"node":"n3","possible":false,"draining":false,"leaving":false,"partitions":4,)"
            R"("unused":0,"inbound":0,"member":"n3","would_decommission":false,"voter":false,)"
            R"("owned_partitions":4,"inbound_moves":0,"reasons":[)"
            R"({"rule":"dead_owner","detail":"n3 is dead and owns 4 partitions","hopeless":true,)"
            R"("code":"owner_dead","message":"n3 is dead and owns 4 partitions"},)"
            R"({"rule":"min_voters","detail":"needs 3: add a node first","hopeless":true,)"
            R"("code":"below_min_voters","message":"needs 3: add a node first"}],"waiting_for":[)"
            R"({"rule":"owns_partitions","detail":"owns 4 partitions","hopeless":false,)"
            R"("message":"owns 4 partitions"}]})"
            "\n");
  f.broker.verdict = waiting_n3();
  EXPECT_TRUE(has(f.post(cat(kN3, "?dry_run=1")).body, R"("possible":true,"draining":true)"));
  EXPECT_EQ(f.broker.calls, (std::vector<std::string>{"verdict n3 wal_lost", "verdict n3"}));
}

QuarantinedCopies two_copies() {
  return {{{QuarantineKind::partition, "orders", PartitionId(3), "d1",
            "/d/topics/orders/p00003.quarantine", 4096, "the owner has less",
            UnixMillis(1'783'615'000'500)},
           {QuarantineKind::topic, "gone", std::nullopt, "d2", "/e/.quarantine/gone@1", 0, "",
            UnixMillis(0)}},
          1};
}

// They go with the node's disks. Nothing forbids that, but nobody is to learn of it afterwards.
TEST(Decommission, QUA_7_DryRun_NamesWhatTheMemberKeepsInQuarantine) {
  Fixture f;
  f.broker.verdict = waiting_n3();
  QuarantinedCopies kept = two_copies();
  f.broker.quarantined.emplace("n3", kept);
  const std::string body = f.post(cat(kN3, "?dry_run=1")).body;
  EXPECT_EQ(f.broker.asked_for_quarantine, std::vector<std::string>{"n3"});
  EXPECT_TRUE(has(body, R"("possible":true)"));
  EXPECT_TRUE(has(body, R"("quarantine":{"count":3,"bytes":4096,"copies":[{"node":"n3",)"
                        R"("kind":"partition","topic":"orders","partition":3,"disk":"d1",)"
                        R"("path":"/d/topics/orders/p00003.quarantine","bytes":4096,)"))
      << body;
  expect_fits("DrainVerdict", body);
  kept.copies.resize(responses::NodeCopies::kListedMax + 2, kept.copies.front());
  const std::string many = verdict_body(waiting_n3(), {}, {{"n3", kept}});
  EXPECT_TRUE(
      has(many, cat(R"("quarantine":{"count":)", responses::NodeCopies::kListedMax + 3, ",")));
  expect_fits("DrainVerdict", many);
  const Error silent(Errc::unreachable, "node n3 did not answer in 1.5s");
  const std::string unknown = verdict_body(waiting_n3(), {}, {{"n3", silent}});
  EXPECT_TRUE(has(unknown, R"("quarantine":{"error":"node n3 did not answer in 1.5s"}})"))
      << unknown;
  expect_fits("DrainVerdict", unknown);
}

TEST(Decommission, SenselessSwitch_Is400AndOrdersNothing) {
  Fixture f;
  f.broker.departure = accepted();
  for (const char* query :
       {"?dry_run=yes", "?dry_run=%zz", "?dry_run=0&dry_run=1", "?wal_lost=2", "?%zz=1"}) {
    EXPECT_EQ(f.post(cat(kN3, query)).status, 400) << query;
  }
  EXPECT_TRUE(f.broker.calls.empty());
}

TEST(Decommission, WhatCannotBe_HasItsStatus) {
  Fixture f;
  EXPECT_EQ(f.post("/v1/cluster/members/n9/decommission").status, 404);
  EXPECT_EQ(f.post("/v1/cluster/members/n9/decommission?dry_run=1").status, 404);
  EXPECT_EQ(f.remove("/v1/cluster/members/n9/decommission").status, 404);
  f.broker.departure = Error(Errc::unavailable, "no leader");
  auto response = f.post(kN3);
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(f.error(response), "control plane temporarily unavailable: no leader");
  f.broker.departure = Error(Errc::unreachable, "leader n1 does not answer");
  EXPECT_EQ(f.post(kN3).status, 502);
  f.broker.departure = Error(Errc::conflict, "member n3 is alive: its ingress WAL is not lost");
  response = f.post(cat(kN3, "?wal_lost=1"));
  EXPECT_EQ(response.status, 409);
  EXPECT_TRUE(has(response.body, R"("code":"alive","reasons":[{"rule":"alive","detail":"member)"))
      << response.body;
  f.broker.verdict = Error(Errc::conflict, "member n3 is alive: its ingress WAL is not lost");
  EXPECT_EQ(f.post(cat(kN3, "?wal_lost=1&dry_run=1")).body, response.body);
}

TEST(Decommission, Cancelled_Is204_AndRefusedOnceItIsTooLate) {
  Fixture f;
  f.broker.cancellation = ok();
  EXPECT_EQ(f.remove(kN3).status, 204);
  f.broker.cancellation = Error(Errc::conflict, "member n3 has left the cluster already");
  auto response = f.remove(kN3);
  EXPECT_EQ(response.status, 409);
  EXPECT_TRUE(has(response.body, R"("code":"left")")) << response.body;
  f.broker.apply(metastore::RegisterMember{"n3", "h:1", "h:2", "b", {"d1"}, UnixMillis(1)});
  f.broker.cancellation = Error(Errc::conflict, "member n3 is leaving");
  response = f.remove(kN3);
  EXPECT_EQ(response.status, 409);
  EXPECT_TRUE(has(response.body, R"("code":"leaving")")) << response.body;
}

TEST(Decommission, CancelWithDryRun_Is400AndCancelsNothing) {
  Fixture f;
  f.broker.cancellation = ok();
  EXPECT_EQ(f.remove(cat(kN3, "?dry_run=true")).status, 400);
  EXPECT_TRUE(f.broker.calls.empty());
}

TEST(Decommission, DryRun_HasOnlyRefusalsAsReasons) {
  Fixture f;
  f.broker.info.roles = {{"n3", "voter"}};
  f.broker.verdict = hopeless_n3();
  std::string body = f.post(cat(kN3, "?dry_run=true")).body;
  EXPECT_TRUE(has(body, R"("voter":true,)")) << body;
  EXPECT_TRUE(has(body, R"(4 partitions"},{"rule":"min_voters")")) << body;
  EXPECT_TRUE(has(body, R"("waiting_for":[{"rule":"owns_partitions")")) << body;
  expect_fits("DrainVerdict", body);
  f.broker.verdict.value().draining = true;  // a repeated request is never refused
  body = f.post(cat(kN3, "?dry_run=true")).body;
  EXPECT_TRUE(has(body, R"("would_decommission":true,)")) << body;
  EXPECT_TRUE(has(body, R"("reasons":[],"waiting_for":[{"rule":"dead_owner")")) << body;
}

TEST(Forget, Outcome_HasItsStatusAndIsAudited) {
  AuditedOperations f;
  constexpr const char* kForget = "/v1/cluster/members/n7/forget";
  f.broker.forgotten = ForgottenServer{"n7", true};
  EXPECT_EQ(f.post(cat(kForget, "?dry_run=true")).status, 400);
  EXPECT_TRUE(f.broker.calls.empty());
  const auto response = f.post(kForget);
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, "{\"id\":\"n7\",\"voter\":true}\n");
  expect_fits("ForgottenServer", response.body);
  EXPECT_TRUE(has(f.last_line(), R"("action":"cluster.member.forget","target":"n7")"));
  for (const auto& [code, status] : std::map<Errc, int>{
           {Errc::invalid_argument, 400}, {Errc::not_found, 404}, {Errc::conflict, 409}}) {
    f.broker.forgotten = Error(code, "refused");
    EXPECT_EQ(f.post(kForget).status, status);
  }
}

// ---- the record -------------------------------------------------------------------------------

TEST(Departures, AreRecorded_WithWhatWasGivenUpAndWhatWasOnlyAsked) {
  AuditedOperations f;
  f.broker.departure = accepted();
  f.broker.cancellation = ok();
  f.broker.verdict = waiting_n3();
  ASSERT_EQ(f.post(kN3).status, 204);
  EXPECT_TRUE(has(f.last_line(), R"("user":"admin")")) << f.last_line();
  EXPECT_TRUE(has(f.last_line(),
                  R"("action":"cluster.decommission","target":"n3","outcome":"done","status":204)"))
      << f.last_line();
  ASSERT_EQ(f.post(cat(kN3, "?wal_lost=1")).status, 204);
  EXPECT_TRUE(has(f.last_line(), R"("target":"n3, giving up its ingress WAL")")) << f.last_line();
  ASSERT_EQ(f.post(cat(kN3, "?dry_run=1")).status, 200);
  EXPECT_TRUE(has(f.last_line(), R"-("target":"n3 (dry run)")-")) << f.last_line();
  ASSERT_EQ(f.remove(kN3).status, 204);
  EXPECT_TRUE(has(f.last_line(), R"("action":"cluster.decommission.cancel","target":"n3")"))
      << f.last_line();
  ASSERT_EQ(f.post("/v1/cluster/rebalance").status, 200);
  EXPECT_TRUE(has(f.last_line(), R"("action":"cluster.rebalance","target":"all partitions",)"))
      << f.last_line();
  DrainOutcome refused;
  refused.verdict = hopeless_n3();
  f.broker.departure = refused;
  ASSERT_EQ(f.post(kN3).status, 409);
  EXPECT_TRUE(has(f.last_line(), R"("outcome":"refused","status":409)")) << f.last_line();
}

TEST(Departures, WhatNobodyKnows_Is503AndRecordedAsUnknown) {
  AuditedOperations f;
  f.broker.departure = Error(Errc::unknown_outcome, "it may have happened: look");
  const auto response = f.post(kN3);
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(f.error(response), "it may have happened: look");
  EXPECT_TRUE(has(f.last_line(), R"("outcome":"unknown","status":503)")) << f.last_line();
}

TEST(Departures, OnlyAdmins_OrderThem) {
  AuditedOperations f;
  f.add("svc", {{GrantAction::produce, {"*"}}});
  f.as("svc");
  f.broker.calls.clear();
  EXPECT_EQ(f.post(kN3).status, 403);
  EXPECT_EQ(f.post(cat(kN3, "?dry_run=1")).status, 403);
  EXPECT_EQ(f.remove(kN3).status, 403);
  EXPECT_EQ(f.post("/v1/cluster/rebalance?dry_run=1").status, 403);
  EXPECT_TRUE(f.broker.calls.empty());
}

// ---- members ----------------------------------------------------------------------------------

TEST(Members, OBS_7_DEC_16_OneThatDrains_SaysWhatItWaitsFor) {
  Fixture f;
  for (const char* id : {"n2", "n3"}) {
    f.broker.apply(metastore::RegisterMember{id, "h:1", "h:2", "b", {"d1"}, UnixMillis(1)});
  }
  f.broker.apply(metastore::SetDraining{"n3", true});
  f.broker.waiting = {waiting_n3()};
  std::string body = f.get("/v1/cluster/members").body;
  EXPECT_TRUE(has(
      body, R"(,"drain":{"leaving":false,"partitions":4,"unused":1,"inbound":2,)"
            R"("reasons":[{"rule":"owns_partitions","detail":"owns 4 partitions, 3 on the way",)"
            R"("hopeless":false,"message":"owns 4 partitions, 3 on the way"},)"
            R"({"rule":"ingress_backlog","detail":"its ingress WAL holds 7 messages",)"
            R"("hopeless":false,"code":"dispatch_backlog",)"
            R"("message":"its ingress WAL holds 7 messages"}]},)"
            R"("decommission_blocked":[{"code":"dispatch_backlog",)"
            R"("message":"its ingress WAL holds 7 messages"}]}],"leader")"))
      << body;
  EXPECT_EQ(body.find("\"drain\":"), body.rfind("\"drain\":")) << "the others do not drain";
  f.broker.apply(metastore::Leaving{"n3", f.broker.view()->members.find("n3")->drain_id});
  f.broker.waiting.clear();
  body = f.get("/v1/cluster/members").body;
  EXPECT_TRUE(has(body, R"("drain":{"leaving":true,"partitions":0,"unused":0,"inbound":0,)"
                        R"("reasons":[]}}],"leader")"))
      << body;
}

TEST(Members, DecommissionBlocked_HasCodesOrIsAbsent) {
  Fixture f;
  f.broker.apply(metastore::RegisterMember{"n3", "h:1", "h:2", "b", {"d1"}, UnixMillis(1)});
  f.broker.apply(metastore::SetDraining{"n3", true});
  f.broker.waiting = {waiting_n3()};
  const std::string body = f.get("/v1/cluster/members").body;
  EXPECT_TRUE(has(body, R"("decommission_blocked":[{"code":"dispatch_backlog",)"
                        R"("message":"its ingress WAL holds 7 messages"}])"))
      << body;
  expect_fits("Members", body);
  f.broker.waiting[0].reasons.pop_back();
  EXPECT_FALSE(has(f.get("/v1/cluster/members").body, "decommission_blocked"));
  f.broker.waiting[0].reasons[0].waits_for_slot = true;
  EXPECT_TRUE(has(f.get("/v1/cluster/members").body, R"([{"code":"move_budget_full",)"));
}

TEST(Members, Detail_HasTheClockAndCertificatesOfNodesThatReportThem) {
  Fixture f;
  wire::MoveReports own;
  f.broker.reports = {{"n1", own}};
  EXPECT_FALSE(has(f.get("/v1/cluster/members?detail=true").body, "clock_offset_ms"));
  own.host = wire::HostStatus{UnixMillis(1), {{"http", "CN=n1", UnixMillis(5'000)}}, true};
  f.broker.reports = {{"n1", own}};
  const std::string body = f.get("/v1/cluster/members?detail=true").body;
  EXPECT_TRUE(has(body, R"("clock_offset_ms":-)")) << body;
  EXPECT_TRUE(has(
      body,
      R"("previous_secret":true,"certificates":[{"use":"http","subject":"CN=n1","expires_at":5}])"))
      << body;
  expect_fits("Members", body);
}

TEST(Members, Detail_HasEachNodesStatusOrTheReasonWhyNot) {
  Fixture f;
  for (const char* id : {"n3", "n4", "n5"}) {
    f.broker.apply(metastore::RegisterMember{id, "h:1", "h:2", "b", {"d1"}, UnixMillis(1)});
  }
  f.broker.apply(metastore::MarkDead{"n4", f.broker.view()->members.find("n4")->stamp});
  wire::MoveReports own, no_wal;
  own.ingress = wire::IngressStatus{true, 2, 7};
  f.broker.reports = {{"n1", own},
                      {"n3", Error(Errc::unreachable, "node n3 did not answer in 1.5s")},
                      {"n5", no_wal}};
  QuarantinedCopies kept = two_copies();
  kept.copies[0].modified = UnixMillis(1'783'615'000'000);
  f.broker.quarantined.emplace("n1", kept);
  const std::string body = f.get("/v1/cluster/members?detail=true").body;
  for (const std::string& part :
       {cat(R"("node_status":{"node":"n1","draining":true,"produce_in_flight":2,)"
            R"("dispatch_backlog":7,"quarantine":{"copies":3,"bytes":4096,"list":[)"
            R"({"kind":"partition","topic":"orders","partition":3,)"
            R"("dir":"/d/topics/orders/p00003.quarantine","bytes":4096,"mod_time":")",
            format_rfc3339(kept.copies[0].modified),
            R"("},{"kind":"topic_incarnation","topic":"gone","partition":-1,)"),
        cat(R"("status_error":"node n3 did not answer in 1.5s")"),
        cat(R"("status_error":"node n4 is dead")"),
        cat(R"("status_error":"the ingress WAL of node n5 is not open)")}) {
    EXPECT_TRUE(has(body, part)) << part << "\n" << body;
  }
  expect_fits("Members", body);
  EXPECT_FALSE(has(f.get("/v1/cluster/members?detail=false").body, "status_error"));
}

// ---- stopping for a while -----------------------------------------------------------------------

TEST(SafeToStop, TheVerdict_IsAnsweredWithEveryReason) {
  Fixture f;
  f.broker.stop_verdict = StopVerdict{
      "n3", {{StopRule::owns_partitions, "has 4"}, {StopRule::no_live_majority, "1 of 3"}}};
  const auto response = f.get("/v1/cluster/members/n3/safe-to-stop");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body,
            R"({"node":"n3","safe":false,"reasons":[{"rule":"owns_partitions","detail":"has 4"},)"
            R"({"rule":"no_live_majority","detail":"1 of 3"}]})"
            "\n");
  EXPECT_EQ(f.broker.calls, std::vector<std::string>{"safe_to_stop n3"});
  f.broker.stop_verdict = StopVerdict{"n3", {}};
  EXPECT_EQ(f.get("/v1/cluster/members/n3/safe-to-stop").body,
            "{\"node\":\"n3\",\"safe\":true,\"reasons\":[]}\n");
  f.broker.stop_verdict = Error(Errc::not_found, "member not found: n9");
  EXPECT_EQ(f.get("/v1/cluster/members/n9/safe-to-stop").status, 404);
  f.broker.stop_verdict = Error(Errc::unavailable, "no leader");
  EXPECT_EQ(f.get("/v1/cluster/members/n9/safe-to-stop").status, 503);
}

TEST(SafeToStop, AHold_IsAskedForWithItsLengthAndAnsweredWithItsEnd) {
  Fixture f;
  f.broker.stop_verdict = StopVerdict{"n3", {}, UnixMillis(1'783'615'000'999)};
  const auto response = f.post("/v1/cluster/members/n3/safe-to-stop?hold_ms=600000", "");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body,
            "{\"node\":\"n3\",\"safe\":true,\"reasons\":[],\"held_until\":1783615000}\n");
  EXPECT_EQ(f.broker.calls, std::vector<std::string>{"hold_for_stop n3 600000"});
  for (const char* query : {"", "?hold_ms=", "?hold_ms=999", "?hold_ms=86400001", "?hold_ms=10m"}) {
    EXPECT_EQ(f.post(cat("/v1/cluster/members/n3/safe-to-stop", query), "").status, 400) << query;
  }
  EXPECT_EQ(f.broker.calls.size(), 1u);
  f.broker.cancellation = ok();
  EXPECT_EQ(f.remove("/v1/cluster/members/n3/safe-to-stop").status, 204);
  EXPECT_EQ(f.broker.calls.back(), "release n3");
}

// ---- quarantine -------------------------------------------------------------------------------

TEST(ListQuarantine, EveryMemberIsAsked_AndOneThatDoesNotAnswerIsNamed) {
  Fixture f;
  f.broker.apply(metastore::RegisterMember{"n2", "h:1", "h:2", "b", {"d1"}, UnixMillis(1)});
  f.broker.quarantined.emplace("n1", two_copies());
  f.broker.quarantined.emplace("n2", Error(Errc::unreachable, "node n2 did not answer in 1.5s"));
  const auto response = f.get("/v1/cluster/quarantine");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body,
            R"({"copies":[{"node":"n1","kind":"partition","topic":"orders","partition":3,)"
            R"("disk":"d1","path":"/d/topics/orders/p00003.quarantine","bytes":4096,)"
            R"("why":"the owner has less","since":1783615000},{"node":"n1","kind":"topic",)"
            R"("topic":"gone","disk":"d2","path":"/e/.quarantine/gone@1","bytes":0}],)"
            R"("left_out":1,"unanswered":[{"node":"n2",)"
            R"("error":"node n2 did not answer in 1.5s"}]})"
            "\n");
  EXPECT_EQ(f.broker.asked_for_quarantine, (std::vector<std::string>{"n1", "n2"}));
  expect_fits("Quarantine", response.body);
}

TEST(ListQuarantine, OfOneNode_AsksOnlyIt) {
  Fixture f;
  f.broker.quarantined.emplace("n1", QuarantinedCopies{});
  EXPECT_EQ(f.get("/v1/cluster/quarantine?node=n1").body,
            R"({"copies":[],"left_out":0,"unanswered":[]})"
            "\n");
  EXPECT_EQ(f.broker.asked_for_quarantine, std::vector<std::string>{"n1"});
  EXPECT_EQ(f.get("/v1/cluster/quarantine?node=n9").status, 404);
  EXPECT_EQ(f.get("/v1/cluster/quarantine?node=n1&node=n2").status, 400);
}

constexpr const char* kSalvage = "/v1/cluster/members/n1/quarantine/salvage?path=%2Fd%2Fa+b";
constexpr const char* kRemove = "/v1/cluster/members/n1/quarantine/remove?path=%2Fd%2Fa+b";

struct WithStrandedCopy : Fixture {
  WithStrandedCopy() {
    wire::CopyReport report;
    report.topic = "orders";
    report.complete = true;
    report.parts.push_back(
        {"", PartitionId(0), "n2", "", 9, 0, 25, 100, {{Offset(9), Offset(34)}}, 0, {}});
    broker.copy_report = report;
  }
};

TEST(SalvageCopy, UnfinishedIs202AndFinishedIs200) {
  WithStrandedCopy f;
  const auto response = f.post(cat(kSalvage, "&dry_run=1"));
  EXPECT_EQ(response.status, 200);
  expect_fits("CopyReport", response.body);
  EXPECT_EQ(f.broker.copy_requests.back(),
            (wire::CopyRequest{wire::CopyAction::salvage, "/d/a b", true, false}));
  f.broker.copy_report.value().complete = false;
  EXPECT_EQ(f.post(kSalvage).status, 202);
  EXPECT_EQ(f.post(kRemove).status, 202);
  f.broker.copy_report = Error(Errc::conflict, "its topic no longer exists");
  EXPECT_TRUE(has(f.post(kSalvage).body, R"("code":"cannot_salvage")"));
  f.broker.copy_report = Error(Errc::unreachable, "node n1 did not answer");
  EXPECT_EQ(f.post(kSalvage).status, 503);
}

TEST(RemoveCopy, WithStrandedRecords_Is409AndNamesTheSalvage) {
  WithStrandedCopy f;
  const auto refused = f.post(kRemove);
  EXPECT_EQ(refused.status, 409);
  EXPECT_TRUE(has(refused.body, "25 of its records")) << refused.body;
  EXPECT_TRUE(has(refused.body, "narad cluster quarantine salvage n1 '/d/a b'")) << refused.body;
  expect_fits("Refusal", refused.body);
  EXPECT_EQ(f.post(cat(kRemove, "&dry_run=1")).status, 200);
  f.broker.copy_report.value().removed = true;
  EXPECT_EQ(f.post(cat(kRemove, "&accept_loss=1")).status, 200);
  EXPECT_TRUE(f.broker.copy_requests.back().accept_loss);
}

TEST(RemoveCopy, BadQuery_ReachesNoNode) {
  WithStrandedCopy f;
  for (const std::string& query : {std::string("&accept_loss=yes"), std::string("&dryrun=1"),
                                   std::string("&path=x"), std::string(9000, 'x')}) {
    EXPECT_EQ(f.post(cat(kRemove, query)).status, 400) << query;
  }
  EXPECT_EQ(f.post("/v1/cluster/members/n1/quarantine/remove").status, 400);
  EXPECT_TRUE(f.broker.copy_requests.empty());
}

// ---- plans ------------------------------------------------------------------------------------

TEST(Rebalance, IsAnsweredAsItWasMade) {
  Fixture f;
  RebalanceOutcome made;
  made.cleared = {{{"orders", PartitionId(1)}, "n9", "target_dead"}};
  made.moves = {{{"orders", PartitionId(2)}, "n1", "n4", "d1", "joined", false}};
  made.wanted = 3;
  f.broker.pass = made;
  auto response = f.post("/v1/cluster/rebalance?dry_run=1");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body,
            R"({"dry_run":true,"cleared":[{"topic":"orders","partition":1,"to":"n9",)"
            R"("reason":"target_dead"}],"moves":[{"topic":"orders","partition":2,"from":"n1",)"
            R"("to":"n4","to_disk":"d1","reason":"joined","at_once":false}],"wanted":3})"
            "\n");
  EXPECT_TRUE(has(f.post("/v1/cluster/rebalance").body, R"("dry_run":false)"));
  EXPECT_EQ(f.broker.calls, (std::vector<std::string>{"rebalance dry", "rebalance"}));
  EXPECT_EQ(f.post("/v1/cluster/rebalance?dry_run=maybe").status, 400);
  f.broker.pass = Error(Errc::unavailable, "no leader");
  EXPECT_EQ(f.post("/v1/cluster/rebalance").status, 503);
}

TEST(Explain, SaysWhereAndWhy) {
  Fixture f;
  Explanation e;
  e.partition = {"orders", PartitionId(3)};
  e.place = {"n1", "d1", "n4", "d2", RaftIndex(4711)};
  e.used = true;
  e.verdict = "in_flight";
  e.text = "it is on its way";
  e.would_go_to = "n4";
  e.members = {{"n1", "", 6, 5}, {"n3", "draining", 2, 0}};
  f.broker.explanation = e;
  const auto response = f.get("/v1/cluster/explain/orders/3");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body,
            R"({"topic":"orders","partition":3,"owner":"n1","owner_disk":"d1","used":true,)"
            R"("target":"n4","target_disk":"d2","id":4711,"verdict":"in_flight",)"
            R"("text":"it is on its way","would_go_to":"n4","members":[)"
            R"({"node":"n1","standing":"","owned":6,"share":5},)"
            R"({"node":"n3","standing":"draining","owned":2,"share":0}]})"
            "\n");
  EXPECT_EQ(f.broker.calls, std::vector<std::string>{"explain orders/3"});
  f.broker.explanation = Error(Errc::not_found, "topic not found");
  EXPECT_EQ(f.get("/v1/cluster/explain/nope/3").status, 404);
  EXPECT_EQ(f.get("/v1/cluster/explain/orders/x").status, 400);
}

// ---- the document -----------------------------------------------------------------------------

std::string explanation_of(const Explanation& e, const std::optional<responses::TooSlow>& slow) {
  return to_body(responses::ExplanationBody{e, slow});
}

TEST(OperationAnswers, NameTheCopiesThePinAndTheQueuedMove) {
  const std::vector<PartitionCopy> copies{{"copy", "n2", true}};
  const std::string copies_json = R"("copies":[{"topic":"copy","node":"n2","alive":true}])";
  DrainVerdict drain = waiting_n3();
  drain.replicated = {2, {{{"orders", PartitionId(3)}, copies}}};
  StopVerdict stop;
  stop.replicated = drain.replicated;
  const std::string replicated =
      cat(R"("replicated":{"count":2,"partitions":[{"topic":"orders","partition":3,)", copies_json);
  for (const auto& [schema, body] : {std::pair("DrainVerdict", verdict_body(drain, {}, {})),
                                     std::pair("StopVerdict", stop_body(stop))}) {
    EXPECT_NE(body.find(replicated), std::string::npos) << body;
    expect_fits(schema, body);
  }
  Explanation e;
  e.pinned = true;
  e.queued_plan = RaftIndex(12);
  e.queued_to = "n4";
  e.copies = copies;
  e.colocated = "why";
  const std::string body = explanation_of(e, std::nullopt);
  EXPECT_NE(body.find(cat(R"("pinned":true,"queued":{"plan":12,"to":"n4","to_disk":""},)",
                          copies_json, R"(,"colocated":"why")")),
            std::string::npos)
      << body;
  expect_fits("Explanation", body);
}

TEST(OperationAnswers, FitTheirSchemas) {
  expect_fits("DrainVerdict", verdict_body(hopeless_n3(), {}, {}));
  expect_fits("Refusal", refuse(hopeless_drain(hopeless_n3())).body);
  RebalanceOutcome made;
  made.cleared = {{{"orders", PartitionId(1)}, "n9", "target_dead"}};
  made.moves = {{{"orders", PartitionId(2)}, "n1", "n4", "d1", "joined", true}};
  expect_fits("Rebalance", to_body(responses::RebalanceBody{made, false}));
  Explanation e;
  e.place.target = "n4";
  e.place.move_id = RaftIndex(7);
  e.members = {{"n1", "", 6, 5}};
  expect_fits("Explanation", explanation_of(e, std::nullopt));
  expect_fits("Explanation", explanation_of(e, responses::TooSlow{6'000, 5'000}));
  Fixture f;
  f.broker.apply(metastore::SetDraining{"n1", true});
  DrainVerdict drains = hopeless_n3();
  drains.node = "n1";
  f.broker.waiting = {drains};
  const std::string members = f.get("/v1/cluster/members").body;
  EXPECT_TRUE(has(members, "\"drain\":{"));
  expect_fits("Members", members);
}

// Every rule that there is, is one that the document knows.
TEST(OperationAnswers, EveryRule_IsInTheDocument) {
  for (const DrainRule rule : kDrainRules) {
    DrainVerdict verdict = waiting_n3();
    verdict.reasons = {{rule, "so it is"}};
    expect_fits("DrainVerdict", verdict_body(verdict, {}, {}));
  }
  for (const StopRule rule : kStopRules) {
    expect_fits("StopVerdict", stop_body({"n3", {{rule, "so it is"}}, UnixMillis(5000)}));
  }
  for (const QuarantineKind kind : kQuarantineKinds) {
    QuarantinedCopies copies = two_copies();
    copies.copies[0].kind = kind;
    expect_fits("Quarantine", quarantine_body({{"n1", copies}}));
  }
}

TEST(DryRun, Unsupported_Is400OnEveryRouteThatChangesTheCluster) {
  Fixture f;
  f.topic("x");
  f.broker.calls.clear();
  int routes = 0;
  for (const RouteSpec& route : route_table({})) {
    const auto& query = inputs_of(route.pattern).query;
    const bool has_dry_run =
        std::ranges::count(query, "dry_run", &RouteInputs::Parameter::name) > 0;
    if (route.audit.empty() || has_dry_run) continue;
    const std::string pattern(route.pattern);
    const std::string method = pattern.substr(0, pattern.find(' '));
    std::string path = pattern.substr(pattern.find(' ') + 1);
    for (std::size_t at = 0; (at = path.find('{')) != path.npos;) {
      path.replace(at, path.find('}') - at + 1, "x");
    }
    const std::string target = path + "?dry_run=true";
    const auto response = method == "POST"    ? f.post(target)
                          : method == "PUT"   ? f.put(target, "")
                          : method == "PATCH" ? f.patch(target, "")
                                              : f.remove(target);
    EXPECT_THAT(f.error(response), ::testing::StartsWith(R"(unknown query parameter \"dry_run\")"))
        << pattern;
    EXPECT_EQ(response.status, 400) << pattern;
    ++routes;
  }
  EXPECT_GT(routes, 15);
  EXPECT_TRUE(f.broker.calls.empty());
}

TEST(DryRun, MisspeltOrMisplaced_Is400AndNothingRuns) {
  Fixture f;
  for (const char* query : {"dryrun=1", "dry-run=true", "DRY_RUN=1", "dryRun=1", "dry%2Drun=1",
                            "dry_run", "dry_run=false&dryrun=1"}) {
    EXPECT_EQ(f.post(cat("/v1/cluster/rebalance?", query)).status, 400) << query;
  }
  EXPECT_EQ(f.post("/v1/cluster/rebalance", R"({"dry_run":true})").status, 400);
  EXPECT_EQ(f.post("/v1/cluster/rebalance", "dry_run=1").status, 400);
  EXPECT_TRUE(f.broker.calls.empty());
  EXPECT_EQ(f.post("/v1/cluster/rebalance?dry_run=true").status, 200);
  EXPECT_EQ(f.broker.calls, std::vector<std::string>{"rebalance dry"});
}

}  // namespace
}  // namespace narad::api
