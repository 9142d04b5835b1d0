#include "internal/operations/findings/findings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::findings {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr std::int64_t kOneDay = 86'400;

Facts healthy_facts() {
  Facts facts{0, "n1"};
  plans::LayoutPartition partition;
  partition.owner = "n1";
  for (const std::string id : {"n1", "n2", "n3"}) {
    facts.members.push_back(
        {id, true, true, "zone-" + id, "0.12.0", "", 0, {{"CN=" + id, 30 * kOneDay}}});
    facts.disks.push_back({id, "/d", "", 100, 21});
    partition.replicas.push_back({id, "d"});
    partition.in_sync.push_back(id);
  }
  facts.topics.push_back({"orders", "", false, {}, {partition}, 3});
  return facts;
}

plans::LayoutTopic topic_with_one_copy(std::string name) {
  plans::LayoutPartition partition;
  partition.owner = "n3";
  return {std::move(name), "", false, {}, {partition}};
}

std::vector<std::string> diagnosis(const Facts& facts) {
  std::vector<std::string> lines;
  for (const Finding& f : diagnose(facts)) {
    EXPECT_THAT(kChecks, ::testing::Contains(f.check));
    lines.push_back(cat(f.severity == Severity::critical ? "! " : "", f.check, " [",
                        joined(f.affected, "; "), "]"));
  }
  return lines;
}

TEST(Doctor, HealthyCluster_HasNoFindings) {
  EXPECT_EQ(findings_json(diagnose(healthy_facts())), R"({"version":1,"findings":[]})");
}

TEST(Doctor, DeadNode_IsListedWithWhatItCostsWorstFirst) {
  Facts facts = healthy_facts();
  facts.topics.push_back(topic_with_one_copy("logs"));
  facts.members[2].alive = false;
  facts.members[2].status_error = "node n3 is dead";
  EXPECT_THAT(diagnosis(facts),
              ElementsAre("! partitions_offline [logs/0]", "! node_dead [n3]",
                          "missing_replicas [orders/0: 2 of 3]", "one_copy [logs]"));
}

TEST(Doctor, LastReplicaInSync_IsCritical) {
  Facts facts = healthy_facts();
  facts.topics[0].partitions[0].in_sync = {"n1"};
  EXPECT_THAT(diagnosis(facts), ElementsAre("! missing_replicas [orders/0: 1 of 3]"));
}

TEST(Doctor, Throttle_IsNamedOnlyWhileItLimitsARepair) {
  Facts facts = healthy_facts();
  facts.members[0].settings = {"moves.max_bytes_per_second=0"};
  facts.members[2].settings = {"moves.max_bytes_per_second=4096"};
  EXPECT_THAT(diagnosis(facts), ElementsAre());
  facts.topics[0].partitions[0].in_sync = {"n1", "n2"};
  const auto all = [&] { return joined(diagnosis(facts)); };
  EXPECT_THAT(all(), HasSubstr("orders/0 to n3: moves.max_bytes_per_second of n3 is 4"));
  facts.throttles.cluster = 0;
  EXPECT_EQ(all(), "missing_replicas [orders/0: 2 of 3]");
  facts.throttles.cluster = 8192;
  EXPECT_THAT(all(), HasSubstr("to n3: the cluster's throttle is 8"));
  facts.throttles = {.gentle = true, .moves = {{"orders/0", 2048}}};
  EXPECT_THAT(all(), HasSubstr("the move's own limit is 2"));
  EXPECT_THAT(all(), HasSubstr("is gentle"));
  facts.members[2].alive = false;
  EXPECT_EQ(all(), "! node_dead [n3], missing_replicas [orders/0: 2 of 3]");
}

TEST(Doctor, SharedZone_HasARemedyThatDependsOnTheFreeZones) {
  Facts facts = healthy_facts();
  facts.members[0].zone = facts.members[1].zone = "";
  EXPECT_THAT(diagnosis(facts), ElementsAre());
  facts.members[0].zone = facts.members[1].zone = "a";
  EXPECT_THAT(diagnosis(facts), ElementsAre("shared_zone [orders/0: a]"));
  EXPECT_THAT(diagnose(facts)[0].remedy, HasSubstr("Add a node"));
  facts.members.push_back({"n4", true, false, "b"});
  EXPECT_THAT(diagnose(facts)[0].remedy, HasSubstr("pinned"));
}

TEST(Doctor, VotersAndVersions_AreCompared) {
  Facts facts = healthy_facts();
  facts.members.push_back({"n4", true, false});
  EXPECT_THAT(diagnosis(facts), ElementsAre());
  facts.members[3].voter = true;
  facts.members[2].version = "0.11.0";
  facts.leader = "";
  EXPECT_THAT(diagnosis(facts), ElementsAre("! no_leader []", "even_voters [n1; n2; n3; n4]",
                                            "mixed_versions [n1: 0.12.0; n2: 0.12.0; n3: 0.11.0]"));
}

TEST(Doctor, Disks_AreRatedByFaultAndFreeSpace) {
  Facts facts = healthy_facts();
  facts.disks[0].available_bytes = 19;
  facts.disks[1].available_bytes = 9;
  facts.disks[2].fault = "read_only";
  facts.disks.push_back({"n3", "/unreported"});
  EXPECT_THAT(diagnosis(facts), ElementsAre("! disk_fault [n3: /d is read-only]",
                                            "! disk_filling [n2: /d has 9 B of 100 B free]",
                                            "disk_filling [n1: /d has 19 B of 100 B free]"));
}

TEST(Doctor, FullDiskWithFreeSpace_IsNotBlamedOnItsSpace) {
  Facts facts = healthy_facts();
  facts.disks[0].available_bytes = 60;
  facts.disks[0].fault = "full";
  EXPECT_THAT(diagnosis(facts),
              ElementsAre("! disk_filling [n1: /d refuses writes with 60 B free]"));
}

TEST(Doctor, Certificates_AreRatedByTheTimeLeftAndNamedOnce) {
  Facts facts = healthy_facts();
  facts.now_s = kOneDay;
  facts.members[1].certificates = {{"CN=ca", kOneDay}, {"CN=ca", kOneDay}};
  facts.members[2].certificates.clear();
  EXPECT_THAT(diagnosis(facts),
              ElementsAre("! certificate_expiring [n2: CN=ca expired at 1970-01-02T00:00:00.000Z]",
                          "certificate_expiring [n1: CN=n1 expires at 1970-01-31T00:00:00.000Z]"));
}

TEST(Doctor, WrongClockOfTheRespondingNode_IsBlamedOnThatNode) {
  Facts facts = healthy_facts();
  facts.members[1].clock_offset_ms = facts.members[2].clock_offset_ms = -5'000;
  EXPECT_THAT(diagnosis(facts), ElementsAre("clock_skew [n1: 5 s ahead]"));
  facts.members[1].clock_offset_ms = facts.members[2].clock_offset_ms = 400'000;
  EXPECT_THAT(diagnosis(facts), ElementsAre("! clock_skew [n1: 400 s behind]"));
  facts.members[2].clock_offset_ms.reset();
  EXPECT_THAT(diagnose(facts).at(0).affected, ElementsAre("n1: 400 s behind", "n2: 400 s ahead"));
}

TEST(Doctor, CertificateAtTheProxy_IsNamedUnlessItIsThatOfANode) {
  Facts facts = healthy_facts();
  facts.members[0].certificates = {{"CN=n1", kOneDay}};
  MemberFacts proxy{"https://lb"};
  proxy.certificates = {{"CN=lb", kOneDay}, {"CN=n1", kOneDay}};
  std::vector<Finding> found = diagnose(facts);
  add_proxy_findings({proxy}, 0, found);
  EXPECT_THAT(found.at(0).affected,
              ElementsAre(HasSubstr("n1: CN=n1"), HasSubstr("https://lb: CN=lb")));
}

TEST(Doctor, TopicsAtRisk_AreNamed) {
  Facts facts = healthy_facts();
  facts.queues = {{"a"},
                  {"b", 2},
                  {"c", 0, "", 60},
                  {"d", 0, "", 60, true},
                  {"e", 0, "revoked"},
                  {"f", 0, "", 0, false, "doubtful"},
                  {.topic = "g", .paused = true},
                  {.topic = "h", .unattended = true},
                  {.topic = "i", .ineffective_attributes = "Policy"},
                  {.topic = "j", .owner_without_grant = "ann"}};
  EXPECT_THAT(diagnosis(facts),
              ElementsAre(HasSubstr("! overdue_messages [d: kept until 1970-01-01T00:01:00"),
                          HasSubstr("expiring_messages [c: from 1970"),
                          "ack_limit [b: 2 partitions]", "topic_paused [g]",
                          HasSubstr("no_consumers [h: "), "dead_letter_link [e]", "child_link [f]",
                          "owner_without_grant [j: ann]", "queue_not_protected [i: Policy]"));
}

TEST(Doctor, TopicsWithARetention_AreListedWithACommandThatKeepsTheirReplay) {
  Facts facts = healthy_facts();
  facts.queues = {{.topic = "a", .retention_ms = 7'200'000, .finished_kept_ms = 3'600'000},
                  {.topic = "b", .unattended = true, .retention_ms = 7'200'000},
                  {.topic = "copy", .retention_ms = 7'200'000, .is_replica = true},
                  {.topic = "forever"}};
  EXPECT_THAT(
      diagnosis(facts),
      ElementsAre("topic_expires [a: after 2h0m0s; narad topic edit a --retention forever "
                  "--keep-acked 1h0m0s; b: after 2h0m0s; narad topic edit b --retention forever]",
                  "no_consumers [b]"));
}

TEST(Doctor, TopicsThatOnlyGrow_AreListedWithTheCommandForTheirRole) {
  Facts facts = healthy_facts();
  facts.queues = {{.topic = "a", .unattended = true, .unsettled_bytes = 5},
                  {.topic = "b", .unattended = true, .is_parent = true, .unsettled_bytes = 7}};
  EXPECT_THAT(diagnosis(facts),
              ElementsAre("no_consumers [a: 5 B; narad topic edit a --retention DURATION; b: 7 B; "
                          "narad topic edit b --fanout-only]"));
}

TEST(Doctor, FillingDisk_NamesItsLargestBacklog) {
  Facts facts = healthy_facts();
  facts.disks[0] = {"n1", "/d", "", 100, 15, "d"};
  facts.queues = {{.topic = "small", .on_disks = {{"n1", "d"}}, .unsettled_bytes = 10},
                  {.topic = "large", .on_disks = {{"n1", "d"}}, .unsettled_bytes = 60},
                  {.topic = "elsewhere", .on_disks = {{"n2", "d"}}, .unsettled_bytes = 70}};
  EXPECT_THAT(diagnosis(facts),
              ElementsAre(HasSubstr("largest backlog is that of large, with 60 B")));
}

TEST(Doctor, TroubleOfAFullDisk_AsksForSpaceAndNotForARepair) {
  Facts facts = healthy_facts();
  facts.members[1].troubles = {"disk_fault: /d receives no partitions: it is full"};
  EXPECT_THAT(diagnose(facts).at(0).remedy, ::testing::StartsWith("Free space"));
}

TEST(Doctor, EveryTroubleAndAlertOfANode_IsAFinding) {
  for (const auto& [trouble, finding] :
       {std::pair("restored: x", "! data_lost"),
        std::pair("metastore cannot write: x", "! metastore_fault"),
        std::pair("ingress: x", "! ingress_fault"), std::pair("leases: x", "! leases_damaged"),
        std::pair("partition t/0: x", "! commits_refused"),
        std::pair("dispatch: x", "dispatch_behind"), std::pair("disk_fault: x", "! disk_fault"),
        std::pair("data_missing: x", "! disk_fault"),
        std::pair("https: x", "! certificate_expiring"), std::pair("link: x", "node_trouble"),
        std::pair("one of a later release", "node_trouble")}) {
    Facts facts = healthy_facts();
    facts.members[1].troubles = {trouble};
    EXPECT_THAT(diagnosis(facts), ElementsAre(cat(finding, " [n2: ", trouble, "]")));
  }
  Facts facts = healthy_facts();
  facts.members[0].alerts = {"NaradDeadLettersBlocked: jobs", "NaradOfALaterRelease"};
  facts.members[1].broken_links = {"x"};
  facts.members[1].troubles = {"link: x"};
  facts.members[2].held_until_s = 1;
  EXPECT_THAT(diagnosis(facts),
              ElementsAre("node_trouble [n1: NaradOfALaterRelease]", "broken_link [x]",
                          HasSubstr("node_held [n3: until 1970"),
                          "dead_letters_stuck [jobs: NaradDeadLettersBlocked on n1]"));
}

TEST(Doctor, SettingThatANodeDoesNotReport_IsComparedAmongTheOthers) {
  Facts facts = healthy_facts();
  facts.members[0].settings = {"security.enabled=true"};
  facts.members[1].settings =
      facts.members[2].settings = {"security.enabled=true", "http.metrics_unauthenticated=true"};
  EXPECT_THAT(diagnosis(facts), ElementsAre());
  facts.members[2].settings[1] = "http.metrics_unauthenticated=false";
  EXPECT_THAT(
      diagnosis(facts),
      ElementsAre("settings_differ [http.metrics_unauthenticated is false on n3; true on n2]"));
}

TEST(Doctor, SettingsThatDiffer_AreNamedWithTheirNodes) {
  Facts facts = healthy_facts();
  facts.members[0].settings = facts.members[1].settings = {
      "sqs.addr=enabled", "tiering.store=s3://a", "security.enabled=true"};
  EXPECT_THAT(diagnosis(facts), ElementsAre()) << "an earlier release reports none";
  facts.members[2].settings = {"sqs.addr=disabled", "tiering.store=", "security.enabled=true"};
  EXPECT_THAT(diagnosis(facts),
              ElementsAre("! settings_differ [tiering.store is empty on n3; s3://a on n1, n2]",
                          "settings_differ [sqs.addr is disabled on n3; enabled on n1, n2]"));
}

}  // namespace
}  // namespace narad::findings
