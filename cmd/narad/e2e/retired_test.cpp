// The flags and settings that the manual of 0.15.0 shows and that have since been retired, and what
// `narad config check` says about a configuration of that release.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cmd/narad/e2e/broker.h"
#include "cmd/narad/e2e/child.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

Ran check_config_text(const std::string& text, std::map<std::string, std::string> env = {}) {
  const TempDir directory;
  write_text(directory / "narad.json", text);
  return run({narad_binary(), "config", "check", "--config", "narad.json"},
             {.env = std::move(env), .cwd = directory.path()});
}

TEST(RetiredFlags, HelpManualAndCompletion_DoNotShowThem) {
  const std::vector<std::vector<std::string>> commands = {{"help"},
                                                          {"help", "serve"},
                                                          {"help", "server", "start"},
                                                          {"help", "cluster", "init"},
                                                          {"help", "topic", "add"},
                                                          {"help", "topic", "edit"},
                                                          {"man"},
                                                          {"completion", "bash"}};
  for (std::vector<std::string> words : commands) {
    words.insert(words.begin(), narad_binary());
    const Ran ran = run(words);
    EXPECT_EQ(ran.exit.code, 0) << ran.err;
    EXPECT_THAT(ran.out, Not(::testing::ContainsRegex("-defaults|pprof|strict.?-schema|contract")))
        << words.back();
  }
}

TEST(RetiredFlags, DefaultsWithTheCurrentApi_StartABroker) {
  for (const std::string value : {"latest", "0.15", "0.15.0", "0.14.0"}) {
    const TempDir directory;
    Child node({narad_binary(), "server", "start", "--dev", "--port", "0", "--data-dir",
                directory / "data", "--defaults", value});
    ASSERT_TRUE(node.line_with("node ready", std::chrono::seconds(60))) << node.err();
    const std::string said = node.out() + node.err();
    EXPECT_EQ(said.find("storage class") != std::string::npos, value == "0.14.0") << said;
  }
}

TEST(RetiredFlags, DefaultsWithTheOldApi_AreRefused) {
  const TempDir directory;
  const Ran ran = run({narad_binary(), "server", "start", "--dev", "--port", "0", "--data-dir",
                       directory / "data", "--defaults", "0.13.0"});
  EXPECT_EQ(ran.exit.code, 1);
  EXPECT_THAT(ran.err, HasSubstr("upgrade guide"));
}

TEST(RetiredFlags, PprofAddr_IsIgnoredWithAWarning) {
  const TempDir directory;
  BrokerOptions options;
  options.args = {"--pprof-addr", "127.0.0.1:6060"};
  Broker broker(directory / "data", options);
  ASSERT_TRUE(broker.start()) << broker.why();
  EXPECT_THAT(broker.log(), HasSubstr(R"("setting":"http.pprof_addr")"));
}

TEST(RetiredSettings, ValuesWithTheCurrentApi_PassTheCheck) {
  const Ran current = check_config_text(R"({"defaults": "0.15.0", "http": {"contract": 3}})",
                                        {{"NARAD_HTTP_ADDR", "127.0.0.1:7942"}});
  EXPECT_EQ(current.exit.code, 0);
  EXPECT_EQ(current.err, "");
  const Ran warned = check_config_text(R"({"defaults": "0.14", "http": {"pprof_addr": ":6060"}})");
  EXPECT_EQ(warned.exit.code, 0);
  EXPECT_THAT(warned.err,
              AllOf(HasSubstr("storage class"), HasSubstr("http.pprof_addr has no effect")));
}

TEST(RetiredSettings, WhatWouldStopANode_FailsTheCheck) {
  const auto expect_problem = [](const Ran& ran, const char* text) {
    EXPECT_EQ(ran.exit.code, 1) << text;
    EXPECT_THAT(ran.err, HasSubstr(text));
  };
  expect_problem(check_config_text(R"({"defaults": "0.13.0"})"), "upgrade guide");
  expect_problem(check_config_text(R"({"http": {"contract": 2}})"), "upgrade guide");
  expect_problem(check_config_text("{}", {{"NARAD_HTTP_CONTRACT", "2"}}), "upgrade guide");
  expect_problem(check_config_text(R"({"http": {"idle_timeout": 60}})"), "needs a unit");

  const auto check_member = [](const char* security) {
    return check_config_text(
        cat(R"({"security": {)", security, "}}"),
        {{"NARAD_NODE_ID", "n1"},
         {"NARAD_CLUSTER_SECRET", "a secret of this test"},
         {"NARAD_CLUSTER_ADDR", "127.0.0.1:20001"},
         {"NARAD_CLUSTER_PEERS", "n1@127.0.0.1:20001,n2@127.0.0.1:20002,n3@127.0.0.1:20003"}});
  };
  expect_problem(check_member(""), "allow_plaintext_raft");
  expect_problem(check_member(R"("enabled": false)"), "allow_insecure_cluster");
  EXPECT_EQ(check_member(R"("allow_plaintext_raft": true)").exit.code, 0);
}

}  // namespace
}  // namespace narad::e2e
