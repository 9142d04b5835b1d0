#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <sstream>

#include "internal/frontend/api/api_for_test.h"

namespace narad::api {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

struct Defined : SecuredFixture {
  Defined() { as("admin"); }
  std::string exported(std::string_view query = "") {
    return post(cat("/v1/cluster/export", query)).body;
  }
  std::string imported(std::string file, std::string_view query = "") {
    const http::Response response = post(cat("/v1/cluster/import", query), std::move(file));
    return cat(response.status, ' ', response.body);
  }
};

// Each topic needs one that comes later.
const std::string kDefinitionsFile = cat(R"({"version": 1, // a comment
  "topics": [
    {"name": "copy", "parent": "orders", "replica": true, "max_deliveries": 2, "dead_letter_topic": "dead"},
    {"name": "later", "parent": "orders", "fanout_delay_ms": 5000},
    {"name": "orders", "owner": "ann", "partitions": 2, "max_deliveries": 3, "dead_letter_topic": "dead",
     "redelivery_backoff_ms": 10, "redelivery_backoff_multiplier": 1.5,
     "schemas": [{"schema": {"type": "integer"}}, {"schema": {"type": "number"}}]},
    {"name": "dead", "retention_ms": 60000, "visibility_timeout_ms": 0, "sqs_attributes": {"DelaySeconds": "5"}, "tags": {"team": "a"}},
  ],
  "users": [
    {"username": "ann", "grants": [{"action": "consume", "patterns": ["orders"]}], "password_hash": ")",
                                         kHashOfPw, R"(",
     "access_keys": [{"id": "AKEY1", "seed": "00ff", "check": "ab", "created_at_ms": 7}]},
    {"username": "bob"}]})");

TEST(Definitions, Import_CreatesEverythingOnceAndItsExportMakesAnEqualCluster) {
  Defined first, second;
  const std::string empty = first.exported();
  EXPECT_THAT(first.imported(kDefinitionsFile, "?dry_run=true"),
              HasSubstr("attach topic later to orders"));
  EXPECT_EQ(first.exported(), empty);
  ASSERT_THAT(first.imported(kDefinitionsFile),
              AllOf(HasSubstr("200 "), HasSubstr("user bob has no password yet")));
  const metastore::ViewPtr view = first.broker.view();
  EXPECT_EQ(view->topics.find("orders")->topic.redelivery_backoff_percent, 150u);
  EXPECT_EQ(view->topics.find("orders")->schemas.size(), 2u);
  EXPECT_EQ(view->topics.find("copy")->topic.dead_letter_topic, "dead");
  EXPECT_EQ(view->topics.find("dead")->topic.annotations,
            (Annotations{{"sqs:DelaySeconds", "5"}, {"tag:team", "a"}}));
  const std::string file = first.exported("?secrets=true");
  for (const std::string& again : {kDefinitionsFile, file, first.exported()})
    EXPECT_THAT(first.imported(again), HasSubstr(R"("changes":[])"));
  EXPECT_EQ(first.broker.view(), view);

  ASSERT_THAT(second.imported(file), HasSubstr("200 "));
  EXPECT_EQ(second.exported("?secrets=true"), file);
  second.as("ann");
  EXPECT_EQ(second.get("/v1/whoami").status, 200);
}

TEST(Definitions, Import_ChangesWhatTheFileNamesAndKeepsTheRest) {
  Defined f;
  ASSERT_THAT(f.imported(kDefinitionsFile), HasSubstr("200 "));
  EXPECT_THAT(
      f.imported(
          R"({"topics":[{"name":"dead","max_deliveries":1,"dead_letter_topic":"other"},{"name":"other"},
                              {"name":"orders","partitions":4,"max_deliveries":0,"retention_ms":7200000}],
                             "users":[{"username":"ann","grants":[]}]})"),
      AllOf(HasSubstr("partitions 2 to 4"), HasSubstr("older messages expire")));
  const metastore::ViewPtr view = f.broker.view();
  EXPECT_EQ(view->topics.find("orders")->topic.dead_letter_topic, "");
  EXPECT_EQ(view->topics.find("orders")->topic.children.size(), 2u);
  EXPECT_EQ(view->topics.find("dead")->topic.dead_letter_user, "admin");
  EXPECT_TRUE(view->users.find("ann")->grants.empty());
  EXPECT_EQ(view->users.find("ann")->access_keys.size(), 1u);
  EXPECT_TRUE(view->users.contains("bob"));
}

TEST(Definitions, TopicIsCreatedMeanwhile_TheImportAsksForARepeat) {
  Defined f;
  f.broker.refuse_write = Error(Errc::exists, "topic already exists");
  EXPECT_THAT(f.imported(kDefinitionsFile), AllOf(HasSubstr("503 "), HasSubstr("can be repeated")));
}

TEST(Definitions, BadFile_ChangesNothingAndItsLineIsNamed) {
  Defined f;
  ASSERT_THAT(f.imported(kDefinitionsFile), HasSubstr("200 "));
  const metastore::ViewPtr before = f.broker.view();
  for (const auto& [entry, why] :
       {std::pair(R"({"name":"a" "b"})", "comma"),
        std::pair(R"({"name":"a","partition":1})", "no such field"),
        std::pair(R"({"name":"a","partitions":"1"})", "whole number"),
        std::pair(R"({"name":"a/b"})", "name"), std::pair(R"({"partitions":1})", "has no"),
        std::pair(R"({"name":"new"})", "listed twice"),
        std::pair(R"({"name":"a","retention_ms":1})", "at least 60000"),
        std::pair(R"({"name":"a","min_in_sync":0})", "at least 1"),
        std::pair(R"({"name":"a","replica":true})", "need a parent"),
        std::pair(R"({"name":"a","parent":"none"})", "topic a"),
        std::pair(R"({"name":"a","local_retention_ms":60000})", "object store"),
        std::pair(R"({"name":"a","replication_factor":7})", "topic a"),
        std::pair(R"({"name":"orders","partitions":1})", "only grow"),
        std::pair(R"({"name":"later","parent":"orders"})", "detach it"),
        std::pair(R"({"name":"dead","max_deliveries":1,"dead_letter_topic":"orders"})", "cycle"),
        std::pair(R"({"name":"orders","schemas":[{"schema":{"type":"string"}}]})", "topic orders"),
        std::pair(R"({"name":"a","schemas":[{"schema":{"type":7}}]})", "invalid schema")}) {
    EXPECT_THAT(
        f.imported(cat("{\"users\":[{\"username\":\"cy\"}],\n\"topics\":[{\"name\":\"new\"},\n",
                       entry, "]}")),
        AllOf(HasSubstr("400 "), HasSubstr("line 3"), HasSubstr(why),
              HasSubstr("nothing was changed")));
  }
  EXPECT_EQ(f.broker.view(), before);
}

TEST(Definitions, ExportOfRelease_0_13_0_Imports) {
  std::ostringstream file;
  file << std::ifstream("testdata/definitions/export-0.13.0.json").rdbuf();
  Defined f;
  ASSERT_THAT(f.imported(file.str()), AllOf(HasSubstr("200 "), HasSubstr("topic held is paused")));
  const metastore::ViewPtr view = f.broker.view();
  EXPECT_EQ(view->topics.size(), 8u);
  EXPECT_EQ(view->topics.find("dead")->topic.retention_ms, 0);
  EXPECT_EQ(view->topics.find("queue")->topic.retention_ms, 60'000);
  EXPECT_TRUE(view->topics.find("held")->topic.paused);
  EXPECT_THAT(f.imported(file.str()), HasSubstr(R"("changes":[])"));
}

TEST(Definitions, Export_LeavesOutAPause) {
  Defined f;
  f.topic("held", R"(,"paused":true)");
  EXPECT_THAT(f.exported(), Not(HasSubstr("paused")));
}

TEST(Definitions, VisibilityTimeoutOfZero_SelectsTheDefault) {
  Defined f;
  f.topic("old", R"(,"visibility_timeout_ms":5)");
  ASSERT_THAT(f.imported(R"({"topics":[{"name":"old","visibility_timeout_ms":0},
                                       {"name":"new","visibility_timeout_ms":0}]})"),
              HasSubstr("200 "));
  for (const char* name : {"old", "new"})
    EXPECT_EQ(f.broker.view()->topics.find(name)->topic.visibility_timeout_ms, 30'000) << name;
}

TEST(Definitions, WhatHasNoEffect_IsNotedOrRefused) {
  Defined f;
  ASSERT_THAT(f.imported(kDefinitionsFile), HasSubstr("200 "));
  const metastore::ViewPtr before = f.broker.view();
  for (const auto& [entry, why] :
       {std::pair(R"("name":"copy","partitions":9)", "as many as its parent"),
        std::pair(R"("name":"orders","schemas":[{"schema":{"type":"integer"}}])",
                  "keeps version 2"),
        std::pair(R"("name":"orders","retention_ms":null)", "leave it out")}) {
    EXPECT_THAT(f.imported(cat(R"({"topics":[{)", entry, "}]}")), HasSubstr(why));
  }
  EXPECT_EQ(f.broker.view(), before);
}

// The links a -> b -> c -> d are turned round, and the old target d becomes a delay child.
TEST(Definitions, ChangedLinks_GiveOneResultInEveryOrder) {
  const auto link = [](char from, char to) {
    return cat(R"({"name":")", from, R"(","max_deliveries":1,"dead_letter_topic":")", to, "\"}");
  };
  std::vector<std::string> entries{R"({"name":"a","max_deliveries":0})", link('b', 'a'),
                                   link('c', 'b'),
                                   R"({"name":"d","parent":"a","fanout_delay_ms":1000})"};
  std::string first;
  do {
    Defined f;
    ASSERT_THAT(f.imported(cat(R"({"topics":[)", link('a', 'b'), ',', link('b', 'c'), ',',
                               link('c', 'd'), R"(,{"name":"d"}]})")),
                HasSubstr("200 "));
    const std::string report = f.imported(
        cat(R"({"topics":[)", entries[0], ',', entries[1], ',', entries[2], ',', entries[3], "]}"));
    ASSERT_THAT(report, HasSubstr("200 "));
    if (first.empty()) first = report;
    EXPECT_EQ(report, first);
  } while (std::ranges::next_permutation(entries).found);
}

// Each list has a wrong first element, so another error shows that the list was read.
TEST(Definitions, ListAboveItsLimit_IsRefusedBeforeItIsRead) {
  const auto zeros = [](int count) {
    std::string text = "[0";
    while (--count > 0) text += ",0";
    return text + ']';
  };
  std::string tags = R"({"k":0)";
  for (int i = 0; i < 100; ++i) tags += cat(",\"k", i, R"(":"")");
  Defined f;
  for (const auto& [file, why] :
       {std::pair(cat(R"({"topics":[{"tags":)", tags, "}}]}"), "at most 100 tags"),
        std::pair(cat(R"({"topics":[{"schemas":)", zeros(1001), "}]}"), "at most 1000 entries"),
        std::pair(cat(R"({"users":[{"access_keys":)", zeros(11), "}]}"), "at most 10 entries"),
        std::pair(cat(R"({"users":[{"grants":)", zeros(3 << 20), "}]}"),
                  "an entry may have at most")}) {
    EXPECT_THAT(f.imported(file), AllOf(HasSubstr("400 "), HasSubstr(why)));
  }
}

TEST(Definitions, LinkIsEndedButStillNamed_EndsItWithANoteEachTime) {
  Defined f;
  f.topic("dead");
  f.topic("w", R"(,"max_deliveries":3,"dead_letter_topic":"dead")");
  for (int time = 0; time < 2; ++time) {
    EXPECT_THAT(
        f.imported(R"({"topics":[{"name":"w","max_deliveries":0,"dead_letter_topic":"dead"}]})"),
        AllOf(HasSubstr("200 "), HasSubstr("did not take these changes: dead_letter_topic")));
    EXPECT_EQ(f.broker.view()->topics.find("w")->topic.max_deliveries, 0u);
  }
}

TEST(Definitions, BackoffIsEndedButItsMultiplierIsKept_IsRefused) {
  Defined f;
  f.topic("w", R"(,"redelivery_backoff_ms":100,"redelivery_backoff_multiplier":2)");
  EXPECT_THAT(f.imported(R"({"topics":[{"name":"w","redelivery_backoff_ms":0,
                                        "redelivery_backoff_multiplier":2}]})"),
              HasSubstr("400 "));
  EXPECT_EQ(f.broker.view()->topics.find("w")->topic.redelivery_backoff_ms, 100);
}

TEST(Definitions, FileOfAClusterWithoutRoot_LeavesRootAsItIs) {
  Defined f;
  const User before = *f.broker.view()->users.find("admin");
  EXPECT_THAT(f.imported(R"({"users":[{"username":"admin","grants":[{"action":"admin"}]}]})"),
              HasSubstr("200 "));
  EXPECT_THAT(f.imported(R"({"users":[{"username":"admin","grants":[]}]})"),
              AllOf(HasSubstr("400 "), HasSubstr("rename the entry")));
  EXPECT_EQ(*f.broker.view()->users.find("admin"), before);
}

TEST(Definitions, SecretsAndAdminGrants_NeedRoot) {
  Defined f;
  ASSERT_THAT(f.imported(kDefinitionsFile), HasSubstr("200 "));
  f.add("op", {{GrantAction::admin, {}}});
  f.as("op");
  EXPECT_THAT(f.exported(), AllOf(HasSubstr(R"("username":"ann")"), Not(HasSubstr("$2b$")),
                                  Not(HasSubstr("00ff"))));
  EXPECT_THAT(f.exported("?secrets=true"), HasSubstr("only root"));
  for (const char* user :
       {R"("username":"bob","grants":[{"action":"admin"}])", R"("username":"op","grants":[])",
        R"("username":"admin","access_keys":[{"id":"AKEY2","seed":"00","check":"ab"}])"}) {
    EXPECT_THAT(f.imported(cat(R"({"users":[{)", user, "}]}")), HasSubstr("403 "));
  }
  EXPECT_THAT(
      f.imported(cat(R"({"users":[{"username":"admin","password_hash":")", kHashOfPw, "\"}]}")),
      HasSubstr("400 "));
}

}  // namespace
}  // namespace narad::api
