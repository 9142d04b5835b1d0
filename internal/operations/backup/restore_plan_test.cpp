#include "internal/operations/backup/restore_plan.h"

#include <gmock/gmock.h>

#include "pkg/base/text.h"

namespace narad::backup {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Definitions defined(std::string_view topics, std::string_view users = "") {
  return parse_export(cat(R"({"topics":[)", topics, R"(],"users":[)", users, "]}")).value();
}

class RestorePlan : public testing::Test {
 protected:
  RestorePlan() {
    file.catalog.definitions = defined(
        R"({"name":"a","partitions":1,"dead_letter_topic":"dead","replication_factor":3,"min_in_sync":2},)"
        R"({"name":"later","parent":"a","fanout_delay_ms":7200000,"retention_ms":3600000},)"
        R"({"name":"dead"},{"name":"other"})",
        R"({"username":"old"},{"username":"new"})");
    file.catalog.sections[1] = {{"a", PartitionId(0)},
                                {{Offset(4), Offset(7)},
                                 {Offset(8)},
                                 {UnixMillis(5)},
                                 {{"later", "e", Offset(2), Offset(6)}}}};
  }
  std::vector<std::string> places_of(std::uint64_t offset, bool returned = false) {
    std::vector<std::string> places;
    const Record record{1, Offset(offset), UnixMillis(1), UnixMillis(9), returned, {}};
    for (const Restored& message : restored_from(record, file.catalog, file.owed))
      places.push_back(cat(*message.topic, '@', message.due));
    return places;
  }
  std::string refusal_of(const Definitions& cluster, const RestoreOptions& options) {
    return plan_restore(file, cluster, options, {}).error().text();
  }

  Contents file;
};

TEST_F(RestorePlan, Record_GoesToItsTopicAndToTheChildrenThatLackIt) {
  EXPECT_THAT(places_of(3), ElementsAre("a@9"));
  EXPECT_THAT(places_of(5), ElementsAre());
  EXPECT_THAT(places_of(6), ElementsAre("later@7200001"));
  EXPECT_THAT(places_of(8), ElementsAre("later@7200001", "a@5"));
  EXPECT_THAT(places_of(7, true), ElementsAre("a@9"));
}

TEST_F(RestorePlan, FanoutOnlyParent_GetsOnlyWhatNoChildGets) {
  file.catalog.definitions.topics["a"].fanout_only = true;
  EXPECT_THAT(places_of(1), ElementsAre("a@9"));
  EXPECT_THAT(places_of(3), ElementsAre());
  EXPECT_THAT(places_of(7), ElementsAre("later@7200001"));
  EXPECT_THAT(places_of(7, true), ElementsAre("a@9"));
}

TEST_F(RestorePlan, ExistingDefinitions_AreNeverImported) {
  const Definitions cluster = defined(R"({"name":"dead"})", R"({"username":"old"})");
  EXPECT_THAT(refusal_of(cluster, {}), HasSubstr("1 topic exists already (dead)"));
  const Plan plan = plan_restore(file, cluster, {{}, true, false, 1}, {}).value();
  const Definitions imported = parse_export(plan.definitions).value();
  EXPECT_THAT(imported.topics,
              ElementsAre(testing::Key("a"), testing::Key("later"), testing::Key("other")));
  EXPECT_THAT(imported.users, ElementsAre(testing::Key("new")));
  EXPECT_THAT(imported.topics.at("a").json,
              testing::AllOf(HasSubstr(R"("paused":true,"replication_factor":1)"),
                             testing::Not(HasSubstr("min_in_sync"))));
}

TEST_F(RestorePlan, LinkedTopicThatExists_IsLeftAloneWithoutAppend) {
  file.tallies["dead"].messages = 2;
  const Plan plan = plan_restore(file, defined(R"({"name":"dead"})"), {{"a"}}, {}).value();
  EXPECT_EQ(plan.targets.size(), 3U);
  EXPECT_EQ(plan.targets.at("dead").action, Action::leave);
  EXPECT_THAT(plan.notes, ElementsAre(HasSubstr("does not get its 2 messages")));
  EXPECT_TRUE(plan.users.empty());
}

TEST_F(RestorePlan, Append_ReachesOnlyTheNamedTopics) {
  const Definitions cluster = defined(R"({"name":"a"},{"name":"dead"})");
  const Plan plan = plan_restore(file, cluster, {{"a"}, true}, {}).value();
  EXPECT_EQ(plan.targets.at("a").action, Action::append);
  EXPECT_EQ(plan.targets.at("dead").action, Action::leave);
  EXPECT_EQ(plan.targets.at("later").action, Action::create);
}

TEST_F(RestorePlan, LinksOfTopicsThatExist_AreLeftToTheOperator) {
  const auto notes = [&](std::string_view existing, const char* named) {
    return plan_restore(file, defined(existing), {{named}}, {}).value().notes;
  };
  EXPECT_THAT(notes(R"({"name":"a"})", "dead"),
              ElementsAre(HasSubstr("edit a --dead-letter-topic dead")));
  EXPECT_THAT(notes(R"({"name":"later"})", "a"),
              ElementsAre(HasSubstr("attach a later --delay 2h")));
}

TEST_F(RestorePlan, DelayBeyondTheRetention_RaisesItOnlyInANewTopic) {
  file.tallies["later"] = {1, 1, 1, 7'000'000, 7'000'000};
  EXPECT_EQ(plan_restore(file, {}, {}, {}).value().targets.at("later").topic.retention_ms,
            10'800'000);
  EXPECT_THAT(refusal_of(defined(R"({"name":"later","retention_ms":3600000})"), {{}, true}),
              HasSubstr("raise the retention"));
}

TEST_F(RestorePlan, WhatCannotWork_IsRefused) {
  EXPECT_THAT(refusal_of({}, {{"a", "b*"}}), HasSubstr(R"(no topic matches "b*")"));
  EXPECT_THAT(refusal_of({}, {{"later"}}), HasSubstr("add --topic a"));
  file.tallies["a"] = {1'000'001, 0, 1'000'001, 1, 0};
  EXPECT_THAT(refusal_of({}, {}), HasSubstr("more partitions"));
}

}  // namespace
}  // namespace narad::backup
