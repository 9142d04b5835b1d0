#include "internal/core/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/core/config/names.h"

namespace narad {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

std::string problem_of(ConfigInput input) {
  auto r = load_config(input);
  return r ? std::string() : r.error().text();
}
ConfigInput file(std::string text) {
  ConfigInput input;
  input.file_text = std::move(text);
  input.file_name = "narad.json";
  return input;
}

TEST(Config, NothingGiven_DefaultsHold) {
  auto r = load_config({});
  ASSERT_TRUE(r) << r.error().text();
  EXPECT_EQ(r.value().http.addr, "127.0.0.1:7942");
  EXPECT_EQ(r.value().topic.default_retention_age_ms, 0);
  EXPECT_EQ(r.value().http.write_timeout, 30s);
  EXPECT_TRUE(r.value().security.enabled);
}

TEST(Config, Layers_LaterOneWins) {
  ConfigInput input =
      file(R"({"http":{"addr":"127.0.0.1:1","read_timeout":"3s"},"log":{"level":"WARN"}})");
  input.env["NARAD_HTTP_ADDR"] = "127.0.0.1:2";
  input.env["NARAD_UNKNOWN_THING"] = "ignored";
  auto r = load_config(input);
  ASSERT_TRUE(r) << r.error().text();
  EXPECT_EQ(r.value().http.addr, "127.0.0.1:2");
  EXPECT_EQ(r.value().http.read_timeout, 3s);
  EXPECT_EQ(r.value().log.level, "warn");
  input.flags.emplace_back("http.addr", "127.0.0.1:3");
  EXPECT_EQ(load_config(input).value().http.addr, "127.0.0.1:3");
}

TEST(Config, TrustedProxies_MustBeAddressesOrNetworks) {
  EXPECT_EQ(problem_of(file(R"({"http":{"trusted_proxies":["10.0.0.9","fd00::/8"]}})")), "");
  EXPECT_THAT(problem_of(file(R"({"http":{"trusted_proxies":["lb.example"]}})")),
              HasSubstr("http.trusted_proxies: \"lb.example\" is not an IP address"));
}

TEST(Config, PreviousSecret_MayBeAnEmptyFileAndNeedsACurrentOne) {
  ConfigInput input = file(R"({"cluster":{"previous_secret_file":"previous"}})");
  std::string content = "old\n";
  input.read_file = [&](const std::string&) { return Result<std::string>(content); };
  EXPECT_THAT(problem_of(input), HasSubstr("needs a current secret"));
  input.env["NARAD_CLUSTER_SECRET"] = "new";
  EXPECT_EQ(load_config(input).value().cluster.previous_secret, "old");
  content = "\n";
  EXPECT_EQ(load_config(input).value().cluster.previous_secret, "");
}

TEST(Config, UnknownKey_IsNamedWithItsPathAndASuggestion) {
  EXPECT_EQ(problem_of(file(R"({"storage":{"codex":"zstd"}})")),
            "config: unknown key \"storage.codex\" (did you mean \"storage.codec\"?) (narad.json, "
            "line 1, column 13)");
  EXPECT_EQ(problem_of(file(R"({"storage":{"fsync":"batched"}})")),
            "config: unknown key \"storage.fsync\" (narad.json, line 1, column 13)");
}

TEST(Config, SeveralProblems_AreReportedTogether) {
  ConfigInput input =
      file(R"({"http":{"read_timeout":"10","max_connections":1.5},"topic":{"max_partitions":0}})");
  input.env["NARAD_SECURITY_ENABLED"] = "maybe";
  const std::string text = problem_of(input);
  EXPECT_NE(text.find("http.read_timeout: invalid duration \"10\""), std::string::npos) << text;
  EXPECT_NE(text.find("http.max_connections: expected a whole number"), std::string::npos) << text;
  EXPECT_NE(text.find("topic.max_partitions: must be above 0"), std::string::npos) << text;
  EXPECT_NE(text.find("NARAD_SECURITY_ENABLED=\"maybe\""), std::string::npos) << text;
}

TEST(Config, IoThreads_FollowTheCoresUnlessSet) {
  const Config automatic = load_config(file(R"({"http":{"io_threads":"auto"}})")).value();
  for (const auto& [cores, threads] :
       {std::pair(1U, 0U), {2, 0}, {3, 1}, {4, 2}, {7, 3}, {8, 4}, {192, 4}}) {
    EXPECT_EQ(io_threads_for(automatic, cores), threads) << cores;
  }
  EXPECT_EQ(io_threads_for(load_config(file(R"({"http":{"io_threads":0}})")).value(), 64), 0U);
  EXPECT_EQ(io_threads_for(load_config(file(R"({"http":{"io_threads":9}})")).value(), 1), 9U);
  const std::string text = problem_of(file(R"({"http":{"io_threads":"many"}})"));
  EXPECT_NE(text.find(R"(http.io_threads: expected "auto" or a whole number from 0 to 16)"),
            std::string::npos)
      << text;
}

TEST(Config, DurationWithoutAUnit_IsRefusedUnlessItIsZero) {
  EXPECT_EQ(problem_of(file(R"({"replication":{"replace_after":0}})")), "");
  EXPECT_THAT(problem_of(file(R"({"http":{"idle_timeout":5000000000}})")),
              HasSubstr("http.idle_timeout: a duration needs a unit"));
}

TEST(Config, EmptyVariable_Counts) {
  ConfigInput input;
  input.env["NARAD_HTTP_ADDR"] = "";
  EXPECT_EQ(problem_of(input), "config: http.addr: must not be blank (NARAD_HTTP_ADDR)");
}

TEST(Config, EmptyDataDirInFile_IsIgnored) {
  EXPECT_EQ(load_config(file(R"({"storage":{"data_dir":""}})")).value().storage.data_dir, "data");
}

TEST(Config, TimingWithoutTesting_IsRefused) {
  ConfigInput input = file(R"({"timing":{"idle_check":"50ms"}})");
  EXPECT_NE(problem_of(input).find("timing.idle_check: time constants are for tests"),
            std::string::npos);
  input.env["NARAD_TESTING"] = "1";
  EXPECT_EQ(load_config(input).value().timing.idle_check, 50ms);
}

TEST(Config, HoldOfAMove_NamesAPhaseThatThereIs) {
  ConfigInput input;
  input.env["NARAD_TIMING_MOVE_HOLD"] = "2s";
  input.env["NARAD_TIMING_MOVE_HOLD_PHASE"] = "fencing";
  EXPECT_NE(problem_of(input).find("timing.move_hold: time constants are for tests"),
            std::string::npos);
  input.dev = true;
  auto r = load_config(input);
  ASSERT_TRUE(r) << r.error().text();
  EXPECT_EQ(r.value().timing.move_hold, 2s);
  EXPECT_EQ(r.value().timing.move_hold_phase, "fencing");
  input.env["NARAD_TIMING_MOVE_HOLD_PHASE"] = "done";
  EXPECT_EQ(problem_of(input),
            "config: timing.move_hold_phase: \"done\" is not a move phase: use queued, copying, "
            "freezing, draining, fencing, installing, flipping (NARAD_TIMING_MOVE_HOLD_PHASE)");
  input.env["NARAD_TIMING_MOVE_HOLD_PHASE"] = "";
  EXPECT_EQ(problem_of(input),
            "config: timing.move_hold: requires timing.move_hold_phase (NARAD_TIMING_MOVE_HOLD)");
  input.env["NARAD_TIMING_MOVE_HOLD"] = "-1s";
  EXPECT_NE(problem_of(input).find("timing.move_hold: must not be negative"), std::string::npos);
}

ConfigInput member_of_three(const std::string& node_id) {
  ConfigInput input;
  input.env["NARAD_CLUSTER_PEERS"] = "a@h1:7943,b@h2:7943,c@h3:7943";
  input.env["NARAD_CLUSTER_SECRET"] = "s";
  input.env["NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT"] = "true";
  input.env["NARAD_NODE_ID"] = node_id;
  return input;
}

TEST(Config, AdvertisedAddress_ReplacesTheEntryInPeers) {
  ConfigInput input = member_of_three("d");
  EXPECT_NE(problem_of(input).find("or set cluster.advertise_addr"), std::string::npos);
  input.env["NARAD_CLUSTER_ADVERTISE_ADDR"] = "h4:17943";
  EXPECT_TRUE(load_config(input));
  input.env["NARAD_CLUSTER_ADVERTISE_ADDR"] = "h3:7943";
  EXPECT_NE(problem_of(input).find("to another node"), std::string::npos);
}

TEST(Config, Cluster_NeedsSecurityAndTlsUnlessAllowed) {
  ConfigInput input = member_of_three("a");
  input.env.erase("NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT");
  input.env["NARAD_SECURITY_ENABLED"] = "false";
  EXPECT_NE(problem_of(input).find("security.allow_insecure_cluster"), std::string::npos);
  input.env["NARAD_SECURITY_ALLOW_INSECURE_CLUSTER"] = "true";
  EXPECT_NE(problem_of(input).find("security.allow_plaintext_raft"), std::string::npos);
  input.env["NARAD_SECURITY_ALLOW_PLAINTEXT_RAFT"] = "true";
  ASSERT_TRUE(load_config(input));
  EXPECT_TRUE(load_config(input).value().ignored.empty());
}

TEST(Config, ListenerForOtherMachines_NeedsTlsUnlessAllowed) {
  for (const char* setting : {"http.addr", "sqs.addr"}) {
    for (const char* address : {":1", "0.0.0.0:1", "[::]:1", "10.0.0.1:1", "127.example.com:1"}) {
      ConfigInput plain;
      plain.flags.emplace_back(setting, address);
      EXPECT_THAT(problem_of(plain), HasSubstr(cat(setting, ": \"", address, "\" accepts other")));
      ConfigInput allowed = plain;
      allowed.env["NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP"] = "true";
      EXPECT_TRUE(load_config(allowed)) << address;
      ConfigInput with_tls = file(R"({"http":{"tls_cert_file":"c","tls_key_file":"k"}})");
      with_tls.flags = plain.flags;
      EXPECT_TRUE(load_config(with_tls)) << address;
    }
  }
}

TEST(Config, UpgradeWithout_IsAListOfIds) {
  ConfigInput input = file(R"({"cluster":{"upgrade_without":["c"]}})");
  EXPECT_THAT(load_config(input).value().cluster.upgrade_without, ::testing::ElementsAre("c"));
  input.env["NARAD_CLUSTER_UPGRADE_WITHOUT"] = "d, e";
  EXPECT_THAT(load_config(input).value().cluster.upgrade_without, ::testing::ElementsAre("d", "e"));
  EXPECT_THAT(problem_of(file(R"({"cluster":{"upgrade_without":"c"}})")),
              HasSubstr("cluster.upgrade_without: expected an array of strings"));
}

TEST(Config, Peers_AreCheckedAgainstThisNode) {
  ConfigInput input = member_of_three("b");
  auto r = load_config(input);
  ASSERT_TRUE(r) << r.error().text();
  EXPECT_EQ(r.value().cluster.peers[1].addr, "h2:7943");
  input.env["NARAD_NODE_ID"] = "d";
  EXPECT_NE(problem_of(input).find("no entry for this node"), std::string::npos);
  input.env["NARAD_CLUSTER_PEERS"] = "a@h1:1,b@h2:2";
  input.env["NARAD_NODE_ID"] = "b";
  EXPECT_NE(problem_of(input).find("at least 3"), std::string::npos);
}

TEST(Config, EverySetting_HasADefaultThatItsOwnParserTakes) {
  for (const SettingInfo& info : describe_settings()) {
    if (info.default_value.empty()) continue;
    ConfigInput input;
    input.dev = true;
    input.flags.emplace_back(info.path, info.default_value);
    EXPECT_EQ(problem_of(input), "") << info.path;
  }
}

TEST(Config, NotAnObject_IsAClearError) {
  EXPECT_EQ(problem_of(file("[]")), "config: narad.json: expected a JSON object");
  EXPECT_NE(problem_of(file("{")).find("config: narad.json: "), std::string::npos);
}

TEST(Config, CommentsTrailingCommasAndAByteOrderMark_AreAccepted) {
  const auto r =
      load_config(file("\xEF\xBB\xBF"
                       "// caf\u00e9 \"\r\n{ /* { */ \"audit\": {\"file\": \"a//b/*,}\\\"\",},\r\n"
                       "  \"storage\": {\"data_dirs\": [\"/x\", // last\n ],}, // end\n}//"));
  ASSERT_TRUE(r) << r.error().text();
  EXPECT_EQ(r.value().audit.file, "a//b/*,}\"");
  EXPECT_EQ(r.value().storage.data_dirs, std::vector<std::string>{"/x"});
}

TEST(Config, SyntaxError_NamesLineColumnAndCause) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"{\n  \"log\": {}\n  \"http\": {}\n}",
       "line 3, column 3: expected a comma or '}' before this"},
      {"{\r\n/* \u00e9 */ log: {}}", "line 2, column 9: expected a key in double quotes"},
      {"{,}", "line 1, column 2: expected a key in double quotes"},
      {R"({"log" = {}})", "line 1, column 8: expected a colon after the key"},
      {"{'log': {}}", "line 1, column 2: strings need plain double quotes"},
      {"{\u201clog\u201d: {}}", "line 1, column 2: strings need plain double quotes"},
      {"{\u00a0}", "line 1, column 2: this character is not allowed outside a string"},
      {"# note\n{}", "line 1, column 1: comments start with //"},
      {R"({"log": {"level": warn}})", "line 1, column 19: expected a value"},
      {R"({"http": {"idle_timeout": 10s}})", "line 1, column 29: this is not a number"},
      {R"({"audit": {"file": "C:\x"}})", "this string has an invalid escape"},
      {"{\"log\": {\"level\": \"warn}}\n", "line 1, column 19: this string has no closing quote"},
      {"{\n \"log\": {\n", "the '{' at line 2, column 9 has no closing '}'"},
      {"{} /* x", "line 1, column 4: this comment has no closing */"},
      {"{}\n}", "line 2, column 1: there is more text after the end of the value"},
      {"log: x", "line 1, column 1: expected JSON that starts with '{'"},
      {"// nothing", "the file is empty"},
      {"\xFF\xFE{", "save it as UTF-8"},
      {std::string(100, '['), "nested deeper than 64 levels"},
  };
  for (const auto& [text, problem] : cases)
    EXPECT_THAT(problem_of(file(text)), HasSubstr(problem)) << text;
}

TEST(Config, KeyInTheWrongPlace_SuggestsTheRightOne) {
  EXPECT_THAT(problem_of(file(R"({"data_dir":"/x"})")),
              HasSubstr("did you mean \"storage.data_dir\""));
  EXPECT_THAT(problem_of(file(R"({"cluster":{"secret":"x"}})")),
              HasSubstr("did you mean \"cluster.secret_file\""));
}

TEST(Config, UnknownVariables_AreListedWithTheNearestName) {
  const auto unknown = unknown_variables({{"NARAD_ADDR", ""},
                                          {"NARAD_LOG_LEVEL", ""},
                                          {"NARAD_LOG_LEVL", ""},
                                          {"NARAD_NOTHING_LIKE_IT", ""},
                                          {"NARAD_STORAGE_DATA_DIR", ""}});
  ASSERT_EQ(unknown.size(), 3U);
  EXPECT_EQ(unknown[0].nearest, "NARAD_LOG_LEVEL");
  EXPECT_EQ(unknown[1].nearest, "");
  EXPECT_EQ(unknown[2].nearest, "NARAD_DATA_DIR");
}

ConfigInput with_secret_file(const std::string& content) {
  ConfigInput input = file(R"({"cluster":{"secret_file":"/s"}})");
  input.read_file = [content](const std::string&) -> Result<std::string> { return content; };
  return input;
}

TEST(Config, SecretFile_GivesItsOneLine) {
  for (const char* content : {"a b", "a b\n",
                              "\xEF\xBB\xBF"
                              "a b\r\n \r\n"}) {
    EXPECT_EQ(load_config(with_secret_file(content)).value().cluster.secret, "a b");
  }
  EXPECT_THAT(problem_of(with_secret_file("\n")), HasSubstr("cluster.secret_file: /s is empty"));
  EXPECT_THAT(problem_of(with_secret_file("a\nb\n")), HasSubstr("/s must hold one line"));
  ConfigInput both = with_secret_file("a");
  both.env["NARAD_CLUSTER_SECRET"] = "b";
  EXPECT_THAT(problem_of(both), HasSubstr("NARAD_CLUSTER_SECRET is set too"));
}

TEST(Config, Values_NameTheirSourcesAndHideSecrets) {
  ConfigInput input = with_secret_file("hunter2");
  input.env["NARAD_STORAGE_DATA_DIRS"] = "/a, /b";
  input.env["NARAD_ADMIN_PASSWORD"] = "hunter2";
  std::vector<SettingValue> values;
  ASSERT_TRUE(load_config(input, &values));
  std::string all;
  for (const SettingValue& v : values) all += cat(v.path, "=", v.value, " from ", v.source, "\n");
  EXPECT_THAT(all, HasSubstr("http.addr=127.0.0.1:7942 from default\n"));
  EXPECT_THAT(all, HasSubstr("cluster.secret_file=/s from narad.json, line 1, column 13\n"));
  EXPECT_THAT(all, HasSubstr("storage.data_dirs=/a,/b from NARAD_STORAGE_DATA_DIRS\n"));
  EXPECT_THAT(all, HasSubstr("NARAD_CLUSTER_SECRET=(hidden) from /s\n"));
  EXPECT_THAT(all, ::testing::Not(HasSubstr("hunter2")));
}

}  // namespace
}  // namespace narad
