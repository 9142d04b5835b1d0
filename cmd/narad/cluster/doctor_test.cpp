#include "cmd/narad/cluster/doctor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::cli::doctor {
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
  EXPECT_EQ(findings_text(diagnose(healthy_facts())), "No problems found.\n");
  EXPECT_EQ(findings_json({}), R"({"version":1,"findings":[]})");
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
                                            "! disk_filling [n2: /d has 9B of 100B free]",
                                            "disk_filling [n1: /d has 19B of 100B free]"));
}

TEST(Doctor, Certificates_AreRatedByTheTimeLeftAndNamedOnce) {
  Facts facts = healthy_facts();
  facts.now_s = kOneDay;
  facts.members[1].certificates = {{"CN=ca", kOneDay}, {"CN=ca", kOneDay}};
  facts.members[2].certificates.clear();
  EXPECT_THAT(diagnosis(facts),
              ElementsAre("! certificate_expiring [n2: CN=ca expired at 1970-01-02T00:00:00Z]",
                          "certificate_expiring [n1: CN=n1 expires at 1970-01-31T00:00:00Z]"));
}

TEST(Doctor, WrongClockOfTheRespondingNode_IsBlamedOnThatNode) {
  Facts facts = healthy_facts();
  facts.members[1].clock_offset_ms = facts.members[2].clock_offset_ms = -5'000;
  EXPECT_THAT(diagnosis(facts), ElementsAre("clock_skew [n1: 5 s ahead]"));
  facts.members[1].clock_offset_ms = facts.members[2].clock_offset_ms = 400'000;
  EXPECT_THAT(diagnosis(facts), ElementsAre("! clock_skew [n1: 400 s behind]"));
}

TEST(Doctor, Responses_BecomeFindings) {
  Facts facts;
  ASSERT_TRUE(read_member_facts(
      R"({"leader":"n1","members":[{"id":"n1","status":"alive","voter":true,"previous_secret":true,)"
      R"("clock_offset_ms":0,"node_status":{"quarantine":{"copies":2}}},)"
      R"({"id":"n2","status":"alive","clock_offset_ms":-3000,"partitions_data_missing":1,)"
      R"("certificates":[{"subject":"CN=n2","expires_at":1}]},)"
      R"({"id":"n3","status":"alive","status_error":"late\u001b"}]})",
      facts));
  ASSERT_TRUE(
      read_disk_facts(R"({"disks":[{"node":"n1","id":"d1","state":"unavailable"}]})", facts));
  EXPECT_THAT(diagnosis(facts),
              ElementsAre(HasSubstr("n1: d1 was unmounted"), "! disk_fault [n2: 1 partition]",
                          HasSubstr("CN=n2 expires"), "node_silent [n3: late\\x1b]",
                          "clock_skew [n2: 3 s behind]", "quarantined_copies [n1: 2 copies]",
                          HasSubstr("n2: accepts one")));
  for (MemberFacts& m : facts.members) m.previous_secret = true;
  EXPECT_THAT(diagnose(facts).back().remedy, HasSubstr("--finish-rotation"));
  EXPECT_EQ(read_member_facts("{}", facts).error().code(), Errc::data_loss);
}

TEST(Doctor, ManyAffected_AreShortenedOnlyInText) {
  Facts facts = healthy_facts();
  for (int i = 0; i < 10; ++i) facts.topics.push_back(topic_with_one_copy(cat("t", i)));
  EXPECT_THAT(
      findings_text(diagnose(facts)),
      HasSubstr("    t7\n    and 2 more, which -o json lists\n  Remedy: Run narad topic edit"));
  EXPECT_THAT(findings_json(diagnose(facts)), HasSubstr(R"("t9"],"remedy":)"));
}

TEST(Doctor, TopicsAtRisk_AreNamed) {
  Facts facts = healthy_facts();
  EXPECT_EQ(read_queue_facts(R"({"next_page_token":"e","topics":[{"name":"a"},
      {"name":"b","partitions_at_ack_limit":2},{"name":"c","expires_at":60},
      {"name":"d","expires_at":60,"overdue":true},{"name":"e","dead_letter_link":"revoked"},
      {"name":"f","parent_link":"doubtful"}]})",
                             facts)
                .value(),
            "e");
  EXPECT_THAT(diagnosis(facts),
              ElementsAre(HasSubstr("! overdue_messages [d: kept until 1970-01-01T00:01:00"),
                          HasSubstr("expiring_messages [c: from 1970"),
                          "ack_limit [b: 2 partitions]", "dead_letter_link [e]", "child_link [f]"));
}

}  // namespace
}  // namespace narad::cli::doctor
