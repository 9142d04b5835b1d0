#include "cmd/narad/cluster/cluster_view.h"

#include <gtest/gtest.h>

#include "cmd/narad/cluster/quarantine_view.h"
#include "internal/core/model/operations/presumed_note.h"
#include "pkg/base/text.h"

namespace narad::cli {
namespace {

// As a server answers: one that drains, one that is dead, one that leaves.
constexpr const char* kMembers = R"({"members":[
 {"id":"n1","addr":"10.0.0.1:7942","status":"alive","draining":false,"owned_partitions":12,
  "outbound_moves":0,"role":"leader","cluster_addr":"10.0.0.1:7943","last_seen_ms":1},
 {"id":"node-2","addr":"10.0.0.2:7942","status":"dead","draining":false,"owned_partitions":1,
  "outbound_moves":0,"role":"voter"},
 {"id":"n3","addr":"10.0.0.3:7942","status":"alive","draining":true,"owned_partitions":4,
  "outbound_moves":3,"role":"voter","drain":{"leaving":false,"partitions":4,"unused":1,"inbound":2,
   "reasons":[{"rule":"owns_partitions","detail":"owns 4 partitions, 3 on the way","hopeless":false},
              {"rule":"ingress_backlog","detail":"its ingress WAL holds 7 messages","hopeless":false}]},
  "decommission_blocked":[{"code":"dispatch_backlog","message":"records wait"}]},
 {"id":"n4","addr":"10.0.0.4:7942","status":"alive","draining":true,"owned_partitions":0,
  "outbound_moves":0,"role":"non-voter","drain":{"leaving":true,"partitions":0,"unused":0,
   "inbound":0,"reasons":[]},"decommission_blocked":[]}],"leader":"n1"})";

TEST(MembersTable, OBS_7_DEC_16_DrainsAndDeadNodes_SayWhy) {
  EXPECT_EQ(
      members_table(read_members(kMembers).value()),
      "NODE    ADDRESS        STATUS  ROLE       DRAINING  PARTITIONS  MOVES OUT\n"
      "n1      10.0.0.1:7942  alive   leader     no                12          0\n"
      "node-2  10.0.0.2:7942  dead    voter      no                 1          0\n"
      "n3      10.0.0.3:7942  alive   voter      yes                4          3\n"
      "n4      10.0.0.4:7942  alive   non-voter  yes                0          0\n"
      "\n"
      "n3 is being decommissioned: 4 partitions left (1 never used), 2 incoming moves\n"
      "    owns_partitions: owns 4 partitions, 3 on the way\n"
      "    ingress_backlog: its ingress WAL holds 7 messages\n"
      "\n"
      "n4 is empty and is leaving the cluster\n"
      "\n"
      "node-2 is dead and owns 1 partition: no other node takes over. Restart it with its disks. "
      "If they are lost for good, see narad cluster reset-partition\n");
}

TEST(MembersTable, ThoseThatSayHowFullTheyAre_ShowIt) {
  const auto list = read_members(R"({"members":[{"id":"n1","inbound_moves":2,"data_bytes":7,
      "disk_available_bytes":80,"disk_total_bytes":90},{"id":"n2"}]})");
  EXPECT_EQ(members_table(list.value()),
            "NODE  ADDRESS  STATUS  ROLE  DRAINING  PARTITIONS  MOVES OUT  IN  DATA   DISK FREE\n"
            "n1    -        -       -     no                 0          0   2    7B  80B of 90B\n"
            "n2    -        -       -     no                 0          0   0     -           -\n");
}

TEST(MembersTable, OlderServer_HasNoReasons) {
  const auto list =
      read_members(R"({"members":[{"id":"n1","addr":"a:1","status":"alive","draining":true,)"
                   R"("owned_partitions":2,"outbound_moves":1}]})");
  EXPECT_EQ(members_table(list.value()),
            "NODE  ADDRESS  STATUS  ROLE  DRAINING  PARTITIONS  MOVES OUT\n"
            "n1    a:1      alive   -     yes                2          1\n"
            "\n"
            "n1 is being decommissioned\n");
}

TEST(Reading, WhatIsNoAnswer_IsRefused_AndOddFieldsAreOverlooked) {
  for (const char* body : {"", "[]", "{}", "{", R"({"members":5,"moves":5,"node":5,"topic":5})"}) {
    EXPECT_EQ(read_members(body).error().code(), Errc::data_loss) << body;
    EXPECT_EQ(read_verdict(body).error().code(), Errc::data_loss) << body;
    EXPECT_EQ(read_quarantine(body).error().code(), Errc::data_loss) << body;
    EXPECT_EQ(read_stop(body).error().code(), Errc::data_loss) << body;
    EXPECT_EQ(read_rebalance(body).error().code(), Errc::data_loss) << body;
    EXPECT_EQ(read_explanation(body).error().code(), Errc::data_loss) << body;
  }
  const auto odd = read_members(
      R"({"members":[7,{"id":5,"draining":1,"owned_partitions":-1,"drain":[],"status":null}]})");
  ASSERT_EQ(odd.value().size(), 1u);
  EXPECT_FALSE(odd.value()[0].draining);
  EXPECT_FALSE(odd.value()[0].drain);
}

TEST(Reading, WordsOfANewerRelease_AreShown) {
  const auto stop = read_stop(R"({"node":"n1","new":{},"reasons":[{"rule":"new","detail":"d"}]})");
  EXPECT_EQ(stop_page(stop.value()), "n1 is not safe to stop now\n    new: d\n");
  const auto kept = read_quarantine(R"({"copies":[{"topic":"t","kind":"new","salvage":"odd"}]})");
  EXPECT_NE(quarantine_page(kept.value()).find("t (new)     0B  -      odd"), std::string::npos);
}

TEST(Reading, WhatAServerSays_StaysOneLineAndMovesNoCursor) {
  const auto list = read_members(
      R"({"members":[{"id":"a\nb\u001b[2J","addr":"x\r","status":"alive","draining":true,)"
      R"("drain":{"reasons":[{"rule":"r","detail":"d\ne"}]}}]})");
  const std::string table = members_table(list.value());
  EXPECT_EQ(table.find('\x1b'), std::string::npos);
  EXPECT_EQ(table.find('\r'), std::string::npos);
  EXPECT_NE(table.find("    r: d\\x0ae\n"), std::string::npos) << table;
}

TEST(QuarantinePage, QUA_7_EveryCopy_IsNamedWithItsReason) {
  const auto q = read_quarantine(
      R"({"copies":[{"node":"n1","kind":"partition","topic":"orders","partition":3,"disk":"d1",
          "path":"/d/topics/orders/p00003.quarantine","bytes":4096,"why":"the owner has less",
          "since":1783615000,"salvage":"complete"},
         {"node":"node-2","kind":"staged","topic":"a","partition":0,"path":"/d/.moves/a-0.quarantine",
          "bytes":1,"salvage":"partial"},
         {"node":"node-2","kind":"topic","topic":"gone","path":"/d 1/.quarantine/gone@1","bytes":0}],
         "left_out":1,"unanswered":[{"node":"n3","error":"node n3 did not answer in 1.5s"}]})");
  EXPECT_EQ(quarantine_page(q.value()),
            "NODE    COPY OF        BYTES  SINCE                 SALVAGE   "
            "PATH                                WHY\n"
            "n1      orders/3      4.0KiB  2026-07-09T16:36:40Z  complete  "
            "/d/topics/orders/p00003.quarantine  the owner has less\n"
            "node-2  a/0 (staged)      1B  -                     partial   "
            "/d/.moves/a-0.quarantine            -\n"
            "node-2  gone (topic)      0B  -                     -         "
            "/d 1/.quarantine/gone@1             -\n"
            "\n"
            "3 copies, 4.0KiB. Narad does not delete them automatically. The next step for each:\n"
            "  narad cluster quarantine rm n1 /d/topics/orders/p00003.quarantine\n"
            "  narad cluster quarantine rm node-2 /d/.moves/a-0.quarantine --dry-run\n"
            "  narad cluster quarantine salvage node-2 '/d 1/.quarantine/gone@1'\n"
            "and 1 more not listed here\n"
            "n3: cannot list its quarantined copies: node n3 did not answer in 1.5s\n");
}

CopyReportBody stranded_copy() {
  return read_copy_report(
             R"({"node":"n1","path":"/d/p0.quarantine","topic":"orders","complete":true,
                 "partitions":[{"partition":3,"owner":"n2","at_owner":1001,"acked":2,"stranded":25,
                   "stranded_bytes":3072,
                   "stranded_offsets":[{"first":1001,"end":1021},{"first":1022,"end":1023}]}]})")
      .value();
}

TEST(CopyPages, StrandedRecords_AreListedAsTheLossAndAsReturned) {
  CopyReportBody report = stranded_copy();
  EXPECT_EQ(loss_page(report),
            "orders/3, owned by n2\n"
            "  at the owner  1001 records\n"
            "  acked         2 records that only this copy holds; consumers have acked them, so a "
            "salvage leaves them out\n"
            "  stranded      25 records (3.0KiB): offsets 1001 to 1020, 1022, and 4 more\n"
            "removing the copy loses 27 records found nowhere else\n");
  EXPECT_NE(removal_refusal(report).find("narad cluster quarantine salvage n1 /d/p0.quarantine"),
            std::string::npos);
  EXPECT_TRUE(salvage_page(report, 0).ends_with("would return 25 records to topic orders\n"));
  report.salvaged_at = UnixMillis(1783615000000);
  report.removable = true;
  EXPECT_TRUE(
      salvage_page(report, 25)
          .ends_with("returned 25 records to topic orders\n"
                     "To remove the copy, run narad cluster quarantine rm n1 /d/p0.quarantine\n"));
  EXPECT_NE(salvage_page(report, 0).find("nothing was sent"), std::string::npos);
  EXPECT_TRUE(loss_page(report).ends_with("it was salvaged at 2026-07-09T16:36:40Z\n"));
}

TEST(CopyPages, UnreadableDataAndASilentOwner_AreNamedAsTheLoss) {
  CopyReportBody report = stranded_copy();
  report.parts[0].unconfirmed = "node n2 is dead";
  report.parts[0].unreadable = {"0.log: damaged"};
  EXPECT_TRUE(loss_page(report).ends_with(
      "  unreadable    0.log: damaged\n"
      "removing the copy loses 27 records that may exist nowhere else, and its unreadable data\n"));
  report.salvaged_at = UnixMillis(1783615000000);
  EXPECT_TRUE(loss_page(report).ends_with("removing the copy loses its unreadable data\n"));
  EXPECT_EQ(read_copy_report("{}").error().code(), Errc::data_loss);
}

TEST(CopyPages, RecordsThatArePresumablyFinished_AreNotCalledUnreadable) {
  CopyReportBody report = stranded_copy();
  report.parts[0].stranded = 0;
  report.parts[0].unreadable = {std::string(kPresumedNote)};
  report.salvaged_at = UnixMillis(1783615000000);
  EXPECT_TRUE(loss_page(report).ends_with(
      "  skipped       2 records that consumers have finished, unless the owner's disk was "
      "restored\nremoving the copy loses the skipped records\n"));
  EXPECT_NE(why_partial(report).find("narad fsck salvage /d/p0.quarantine --to FILE"),
            std::string::npos);
  EXPECT_TRUE(removal_refusal(report).ends_with(why_partial(report)));
}

TEST(QuarantinePage, NothingThere_IsSaidOnlyIfAllHaveAnswered) {
  EXPECT_EQ(quarantine_page(read_quarantine(R"({"copies":[]})").value()),
            "nothing is in quarantine\n");
  EXPECT_EQ(
      quarantine_page(
          read_quarantine(R"({"copies":[],"unanswered":[{"node":"n3","error":"away"}]})").value()),
      "n3: cannot list its quarantined copies: away\n");
}

TEST(VerdictPage, QUA_7_WhatLeavesWithTheNode_IsNamedWithWhatToDo) {
  const std::string page = verdict_page(
      read_verdict(
          R"({"node":"n3","possible":true,"reasons":[],"quarantine":{"count":7,"bytes":5096,"copies":[
              {"node":"n3","kind":"partition","topic":"orders","partition":3,
               "path":"/d/topics/orders/p00003.quarantine","bytes":4096},
              {"node":"n3","kind":"topic","topic":"gone","path":"/d/.quarantine/gone@1","bytes":0}]}})")
          .value());
  EXPECT_EQ(
      page,
      "n3 can be decommissioned\n"
      "n3 has 7 copies in quarantine (5.0KiB); quarantined data stays on its disks and may exist "
      "nowhere else\n"
      "    orders/3: 4.0KiB in /d/topics/orders/p00003.quarantine\n"
      "    gone (topic): 0B in /d/.quarantine/gone@1\n"
      "    and 5 more\n"
      "    save any data you need before you discard its disks; for details run narad cluster "
      "quarantine --node n3\n");
  const VerdictBody silent =
      read_verdict(R"({"node":"n3","possible":true,"reasons":[],"quarantine":{"error":"away"}})")
          .value();
  EXPECT_EQ(verdict_page(silent),
            "n3 can be decommissioned\n"
            "cannot list the quarantined copies that would leave with n3: away\n"
            "    if its disks survive, run narad fsck on them before you discard them\n");
}

TEST(QuarantineSummary, OfOneNode_IsTakenFromTheListOfAll) {
  const auto all = read_quarantine(
      R"({"copies":[{"node":"n1","kind":"staged","topic":"a","partition":0,"path":"/x","bytes":1},
                    {"node":"n3","kind":"staged","topic":"a","partition":1,"path":"/y","bytes":2}],
          "left_out":4,"unanswered":[{"node":"n2","error":"away"}]})");
  const NodeCopies n3 = copies_on("n3", all.value());
  EXPECT_EQ(n3.count, 1u) << "whose those are that were left out is not said";
  EXPECT_EQ(n3.bytes, 2u);
  EXPECT_EQ(n3.copies.size(), 1u);
  EXPECT_EQ(copies_on("n2", all.value()).error, "away");
  EXPECT_EQ(quarantine_lines("n4", copies_on("n4", all.value())), "");
  const auto one = read_quarantine(
      R"({"copies":[{"node":"n3","kind":"topic","topic":"a","path":"/y","bytes":2}],"left_out":4})");
  EXPECT_EQ(copies_on("n3", one.value()).count, 5u);
}

TEST(StopPage, SaysYesOrEveryReason) {
  EXPECT_EQ(stop_page(read_stop(R"({"node":"n3","safe":true,"reasons":[]})").value()),
            "n3 is safe to stop now\n");
  EXPECT_EQ(
      stop_page(
          read_stop(R"({"node":"n3","safe":true,"reasons":[],"held_until":1783615000})").value()),
      "n3 is safe to stop, and is held for a stop until 2026-07-09T16:36:40Z or until it restarts; "
      "to end the hold, run narad cluster safe-to-stop n3 --release\n");
  const StopBody no =
      read_stop(R"({"node":"n3","safe":false,"reasons":[{"rule":"unreachable","detail":"silent"},)"
                R"({"rule":"no_live_majority","detail":"1 of 3"}]})")
          .value();
  EXPECT_FALSE(is_inconclusive(no)) << "one thing is known that speaks against it";
  EXPECT_EQ(stop_page(no),
            "n3 is not safe to stop now\n"
            "    unreachable: silent\n"
            "    no_live_majority: 1 of 3\n");
  const StopBody open =
      read_stop(
          R"({"node":"n3","safe":false,"reasons":[{"rule":"unreachable","detail":"silent"}]})")
          .value();
  EXPECT_TRUE(is_inconclusive(open));
  EXPECT_EQ(stop_page(open),
            "n3 is not known to be safe to stop\n"
            "    unreachable: silent\n");
  EXPECT_FALSE(read_stop(R"({"node":"n3"})").value().safe) << "what is not said is no yes";
}

TEST(DrainLine, IsTheSameAsLongAsNothingHasChanged) {
  auto list = read_members(kMembers).value();
  const std::string line = drain_line(list[2]);
  EXPECT_EQ(line,
            "n3: 4 partitions left (1 never used), 2 incoming moves; owns_partitions: "
            "owns 4 partitions, 3 on the way; ingress_backlog: its ingress WAL holds 7 messages");
  EXPECT_EQ(drain_line(read_members(kMembers).value()[2]), line);
  list[2].drain->partitions = 3;
  EXPECT_NE(drain_line(list[2]), line);
  EXPECT_EQ(drain_line(list[3]), "n4 is empty and is leaving the cluster");
}

TEST(MemberChanges, OnlyWhatAPersonWouldWantToHear_IsTold) {
  const auto list = read_members(kMembers).value();
  const auto all = member_changes({}, list);
  ASSERT_EQ(all.size(), 4u);
  EXPECT_EQ(all[0], "n1: alive, leader, 12 partitions");
  EXPECT_EQ(all[2],
            "n3: alive, voter, 4 partitions, 3 outgoing moves; is being decommissioned; "
            "owns_partitions: owns 4 partitions, 3 on the way; ingress_backlog: its ingress WAL "
            "holds 7 messages");
  EXPECT_TRUE(member_changes(list, list).empty());
  auto later = list;
  later[1].status = "alive";
  later.pop_back();
  EXPECT_EQ(
      member_changes(list, later),
      (std::vector<std::string>{"node-2: alive, voter, 1 partition", "n4 has left the cluster"}));
}

TEST(MembersScreen, NoMoreLinesThanFit_AndNoneWider) {
  const auto list = read_members(kMembers).value();
  for (const std::size_t rows : {0u, 3u, 4u, 6u, 24u}) {
    for (const std::vector<std::string>& recent :
         {std::vector<std::string>{}, std::vector<std::string>{"first", "a server is away"}}) {
      ScreenSize size;
      size.rows = rows;
      size.columns = 40;
      const auto lines = members_screen(list, recent, size);
      EXPECT_LE(lines.size(), std::max<std::size_t>(rows, 3) - 1);
      for (const std::string& line : lines) EXPECT_LE(line.size(), 40u);
      if (!recent.empty()) EXPECT_EQ(lines.back(), "a server is away");
    }
  }
}

VerdictBody verdict_of(const char* body) { return read_verdict(body).value(); }

TEST(VerdictPage, DEC_18_Possible_SaysWhatItWouldWaitFor) {
  EXPECT_EQ(verdict_page(verdict_of(
                R"({"node":"n3","possible":true,"draining":false,"leaving":false,"partitions":4,)"
                R"("unused":0,"inbound":0,"reasons":[{"rule":"owns_partitions",)"
                R"("detail":"owns 4 partitions","hopeless":false}]})")),
            "n3 can be decommissioned\n"
            "  it would wait for:\n"
            "    owns_partitions: owns 4 partitions\n");
}

TEST(VerdictPage, DEC_17_Hopeless_SaysWhatDoesNotPass) {
  EXPECT_EQ(verdict_page(verdict_of(
                R"({"node":"n3","possible":false,"draining":false,"leaving":false,"partitions":4,)"
                R"("unused":0,"inbound":0,"reasons":[{"rule":"owns_partitions",)"
                R"("detail":"owns 4 partitions","hopeless":false},{"rule":"min_voters",)"
                R"("detail":"needs 3: add a node first","hopeless":true}]})")),
            "n3 cannot be decommissioned\n"
            "  problems that you must fix first:\n"
            "    min_voters: needs 3: add a node first\n"
            "  it would wait for:\n"
            "    owns_partitions: owns 4 partitions\n");
}

TEST(VerdictPage, NoRoom_DoesNotSayThatItCanBeDecommissioned) {
  EXPECT_EQ(verdict_page(
                verdict_of(R"({"node":"n3","possible":true,"reasons":[],"obstacle":"no room"})")),
            "n3 cannot be decommissioned\n"
            "  its drain would not finish: no room\n");
}

TEST(RebalancePage, PartitionsThatCannotMove_AreNotCalledBalanced) {
  EXPECT_EQ(
      rebalance_page(read_rebalance(R"({"moves":[],"wanted":0,"obstacle":"no room"})").value()),
      "no room\n");
}

TEST(VerdictPage, UnderWay_SaysHowFarItIs) {
  EXPECT_EQ(verdict_page(verdict_of(
                R"({"node":"n3","possible":true,"draining":true,"leaving":false,"partitions":1,)"
                R"("unused":0,"inbound":1,"reasons":[{"rule":"owns_partitions",)"
                R"("detail":"owns 1 partition","hopeless":false}]})")),
            "n3 is already being decommissioned: 1 partition left, 1 incoming move\n"
            "  it is waiting for:\n"
            "    owns_partitions: owns 1 partition\n");
  EXPECT_EQ(verdict_page(verdict_of(
                R"({"node":"n3","possible":true,"draining":true,"leaving":true,"reasons":[]})")),
            "n3 is empty and is leaving the cluster\n");
}

TEST(RebalancePage, SaysWhatMovesAndWhatHasToWait) {
  const char* body = R"({"dry_run":true,
    "cleared":[{"topic":"orders","partition":1,"to":"n9","reason":"target_dead"}],
    "moves":[{"topic":"orders","partition":2,"from":"n1","to":"n4","to_disk":"d1",
              "reason":"joined","at_once":false},
             {"topic":"a","partition":10,"from":"n2","to":"n4","to_disk":"d2",
              "reason":"joined","at_once":true}],"wanted":5})";
  auto plan = read_rebalance(body).value();
  EXPECT_EQ(rebalance_page(plan),
            "the move of orders/1 to n9 would be cancelled: target_dead\n"
            "2 partitions would be moved now\n"
            "PARTITION  FROM  TO  DISK  WHY\n"
            "orders/2   n1    n4  d1    joined\n"
            "a/10       n2    n4  d2    joined, without a copy: it was never used\n"
            "3 more will start as running moves finish\n");
  plan.dry_run = false;
  plan.cleared.clear();
  plan.wanted = 2;
  EXPECT_TRUE(rebalance_page(plan).starts_with("2 partitions to move\nPARTITION"));
  EXPECT_EQ(rebalance_page(RebalanceBody{}), "no partitions need to move\n");
  plan.moves.clear();
  EXPECT_EQ(rebalance_page(plan), "no more moves can start now; 2 moves still needed\n");
}

TEST(ExplanationPage, SaysWhereWhyAndWhoElse) {
  const char* body = R"({"topic":"orders","partition":3,"owner":"n1","owner_disk":"d1","used":true,
    "target":"n4","target_disk":"d2","id":4711,"verdict":"in_flight","text":"it is on its way",
    "would_go_to":"n4","members":[{"node":"n1","standing":"","owned":12,"share":5},
                                  {"node":"n3","standing":"draining","owned":2,"share":0}]})";
  EXPECT_EQ(explanation_page(read_explanation(body).value()),
            "orders/3 is on n1 (disk d1)\n"
            "moving to n4 (disk d2): see narad cluster moves show 4711\n"
            "in_flight: it is on its way\n"
            "\n"
            "NODE  PARTITIONS  SHARE  CAN RECEIVE\n"
            "n1            12      5  yes\n"
            "n3             2      0  no: it is draining\n");
  const std::string slow = explanation_page(
      read_explanation(R"({"topic":"a","partition":0,"owner":"n1","used":true,"target":"n4","id":7,
              "will_not_converge":{"write_bytes_per_second":8000000,"budget_bytes_per_second":5000000},
              "verdict":"in_flight","text":"it is on its way"})")
          .value());
  EXPECT_NE(slow.find("\nwill not converge at "), std::string::npos) << slow;
  EXPECT_EQ(explanation_page(read_explanation(R"({"topic":"a","partition":0,"owner":"n1",
              "used":false,"verdict":"at_home","text":"it stays"})")
                                 .value()),
            "a/0 is on n1 and was never used\n"
            "at_home: it stays\n"
            "\n"
            "NODE  PARTITIONS  SHARE  CAN RECEIVE\n");
}

TEST(ExplanationPage, ShowsThePinTheQueuedMoveAndTheCopies) {
  const char* body = R"({"topic":"orders","partition":3,"owner":"n1","owner_disk":"d1","used":true,
    "verdict":"queued","text":"it waits","pinned":true,"queued":{"plan":12,"to":"n2","to_disk":""},
    "copies":[{"topic":"a","node":"n1","alive":true},{"topic":"b","node":"n3","alive":false}],
    "colocated":"it shares n1","members":[]})";
  EXPECT_TRUE(explanation_page(read_explanation(body).value())
                  .starts_with("orders/3 is on n1 (disk d1); it is pinned\n"
                               "plan 12 has queued a move to n2\n"
                               "queued: it waits\n"
                               "copies: a/3 on n1, b/3 on n3 (dead)\n"
                               "colocated: it shares n1\n"));
}

TEST(ReplicatedPartitions, AreListedByTheStopCheckAndTheDryRun) {
  const char* body = R"({"node":"n1","reasons":[],"replicated":{"count":3,"partitions":[
    {"topic":"orders","partition":3,"copies":[{"topic":"copy","node":"n2","alive":true}]}]}})";
  const std::string lines =
      "  3 of its partitions have a copy on another node (copies are asynchronous, and consumers "
      "do not fail over):\n"
      "    orders/3: copy/3 on n2\n"
      "    and 2 more: see -o json\n";
  EXPECT_EQ(stop_page(read_stop(body).value()), "n1 is not safe to stop now\n" + lines);
  EXPECT_EQ(verdict_page(read_verdict(body).value()), "n1 cannot be decommissioned\n" + lines);
}

TEST(VerdictView, ReasonsThatOnlyDelayTheDrain_AreRead) {
  const auto verdict = read_verdict(
      R"({"node":"n1","reasons":[],"waiting_for":[{"rule":"is_leader","detail":"it leads"}]})");
  ASSERT_TRUE(verdict);
  EXPECT_TRUE(verdict_page(verdict.value()).ends_with("wait for:\n    is_leader: it leads\n"));
}

TEST(MemberStatusTable, EachNode_ShowsItsStatusOrWhyItIsMissing) {
  const auto table = member_status_table(
      R"({"members":[{"id":"n1","heartbeat_age_seconds":2,"node_status":{"produce_in_flight":3,)"
      R"("dispatch_backlog":40,"quarantine":{"copies":1,"bytes":2048},"moves":[{}]},)"
      R"("broken_links":["n1 cannot call n3 directly"]},)"
      R"({"id":"n2","status_error":"no answer"}]})");
  ASSERT_TRUE(table);
  EXPECT_EQ(table.value(),
            "NODE  HEARTBEAT  PRODUCING  TO DISPATCH  QUARANTINED  COPYING IN\n"
            "n1       2s ago          3           40   1 (2.0KiB)           1\n"
            "n2            -          -            -            -           -\n"
            "\nn1 cannot call n3 directly\nn2 did not report its status: no answer\n");
}

}  // namespace
}  // namespace narad::cli
