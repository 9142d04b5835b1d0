// The files and the refusals of `narad cluster init` and `narad config install`. .ci/cluster-setup
// runs the cluster that they set up.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "cmd/narad/e2e/child.h"

namespace narad::e2e {
namespace {

class ClusterSetup : public ::testing::Test {
 protected:
  using Words = std::vector<std::string>;
  using Files = std::map<std::string, std::string>;

  void SetUp() override { succeeds(creation("prod")); }

  static Words creation(const std::string& out) {
    return {"cluster",      "init",   "--out",        out,      "--node",
            "n1=127.0.0.1", "--node", "n2=127.0.0.2", "--node", "n3=127.0.0.3"};
  }
  static Words update(Words words) {
    words.insert(words.begin(), {"cluster", "init", "--out", "prod"});
    return words;
  }
  static Words install(const std::string& bundle, Words words = {}) {
    words.insert(words.begin(), {"config", "install", bundle, "--root", "root"});
    return words;
  }

  Ran narad(Words words) const {
    words.insert(words.begin(), narad_binary());
    return run(std::move(words), {.env = {}, .cwd = dir_.path()});
  }
  void succeeds(const Words& words) const {
    const Ran ran = narad(words);
    EXPECT_EQ(ran.exit.code, 0) << ran.err;
  }
  void changes_nothing(const Words& words, const std::string& why, int status = 1) const {
    const Files before = files();
    const Ran ran = narad(words);
    EXPECT_EQ(ran.exit.code, status) << ran.out;
    EXPECT_THAT(ran.err, ::testing::HasSubstr(why));
    EXPECT_TRUE(files() == before) << why;
  }
  Files files() const {
    Files all;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(dir_.path())) {
      if (entry.is_regular_file()) all[entry.path()] = read_text(entry.path());
    }
    return all;
  }
  static struct stat status_of(const std::string& path) {
    struct stat status{};
    EXPECT_EQ(::stat(path.c_str(), &status), 0) << path;
    return status;
  }

  const TempDir dir_;
  const std::string config_ = dir_ / "root/etc/narad/narad.json";
};

TEST_F(ClusterSetup, Secrets_ArePrivateAndTheCaKeyIsInOneFile) {
  succeeds(update({"--rotate-secret"}));
  succeeds(install("prod/update-1/n1"));
  Words secrets = {"PRIVATE KEY"};
  for (const char* name : {"cluster-secret", "update-1/cluster-secret", "admin-password",
                           "access-key-secret", "prometheus-password"}) {
    secrets.push_back(read_text(dir_ / "prod/" + name).substr(0, 32));
  }
  const std::string ca_key = read_text(dir_ / "prod/ca.key");
  for (const auto& [path, text] : files()) {
    const bool secret = std::ranges::any_of(
        secrets, [&](const std::string& s) { return text.find(s) != text.npos; });
    EXPECT_EQ(status_of(path).st_mode & 0777, secret || text.empty() ? 0600u : 0644u) << path;
    EXPECT_EQ(text.find(ca_key) != text.npos, path == dir_ / "prod/ca.key") << path;
  }
}

TEST_F(ClusterSetup, LaterRuns_ReplaceNoFile) {
  const Files first = files();
  succeeds(update({"--add", "--node", "n4=127.0.0.4"}));
  std::filesystem::create_directory(dir_ / "prod/update-2");  // of a run that did not finish
  succeeds(update({"--remove", "n2"}));
  succeeds(update({"--renew"}));
  EXPECT_TRUE(std::ranges::includes(files(), first));
  EXPECT_TRUE(std::filesystem::exists(dir_ / "prod/update-4/n4"));
  EXPECT_FALSE(std::filesystem::exists(dir_ / "prod/update-4/n2"));
  EXPECT_THAT(read_text(dir_ / "prod/update-3/haproxy/haproxy.cfg"),
              ::testing::Not(::testing::HasSubstr("server n2")));
}

TEST_F(ClusterSetup, LaterRun_IsCompleteAndKeepsTheDescriptionAndTheContexts) {
  succeeds(update({"--sqs", "--set", "http.max_connections=3", "--days", "2"}));
  std::string contexts = read_text(dir_ / "prod/current/contexts.json");
  const std::string password = read_text(dir_ / "prod/admin-password").substr(0, 32);
  while (contexts.find(password) != contexts.npos)
    contexts.replace(contexts.find(password), 32, "changed");
  write_text(dir_ / "prod/current/contexts.json", contexts);
  succeeds(update({"--remove", "n3", "--add", "--node", "n4=127.0.0.3"}));
  EXPECT_EQ(std::filesystem::read_symlink(dir_ / "prod/current"), "update-2");
  using ::testing::AllOf, ::testing::HasSubstr, ::testing::Not;
  for (const std::string node : {"n1", "n4"}) {
    EXPECT_THAT(read_text(dir_ / "prod/current/" + node + "/narad.json"),
                AllOf(HasSubstr(":7944"), HasSubstr(R"("max_connections": 3)")));
  }
  EXPECT_THAT(read_text(dir_ / "prod/current/haproxy/haproxy.cfg"),
              HasSubstr("server n4 127.0.0.3:7944"));
  EXPECT_THAT(read_text(dir_ / "prod/current/cluster.json"), HasSubstr(R"("days": 2)"));
  EXPECT_THAT(read_text(dir_ / "prod/current/contexts.json"),
              AllOf(HasSubstr(R"("n4")"), Not(HasSubstr(R"("n3")")), Not(HasSubstr(password))));
}

TEST_F(ClusterSetup, Renewal_KeepsTheLoginOfPrometheus) {
  succeeds(update({"--renew"}));
  EXPECT_EQ(read_text(dir_ / "prod/update-1/prometheus/narad-password"),
            read_text(dir_ / "prod/prometheus-password"));
  EXPECT_THAT(read_text(dir_ / "prod/update-1/n1/narad.json"),
              ::testing::Not(::testing::HasSubstr("metrics_unauthenticated")));
}

TEST_F(ClusterSetup, ClusterWithoutALoginForPrometheus_KeepsPublicMetricsUntilTheyAreUnset) {
  using ::testing::HasSubstr;
  std::filesystem::remove(dir_ / "prod/prometheus-password");
  for (int renewal = 0; renewal < 2; ++renewal) {
    EXPECT_THAT(narad(update({"--renew"})).err, HasSubstr("--unset http.metrics_unauthenticated"));
    succeeds(install("prod/current/n1"));
    EXPECT_THAT(read_text(config_), HasSubstr(R"("metrics_unauthenticated": true)"));
  }
  succeeds(update({"--unset", "http.metrics_unauthenticated"}));
  succeeds(install("prod/current/n1"));
  EXPECT_EQ(narad({"config", "show", "http.metrics_unauthenticated", "--config", config_}).out,
            "false\n");
}

TEST_F(ClusterSetup, NewDescription_AcceptsRetiredSettingsAndStoresNone) {
  using ::testing::AllOf, ::testing::HasSubstr, ::testing::Not;
  for (const std::string value : {"latest", "0.15", "0.15.0", "0.14.0"}) {
    Words words = creation(value);
    words.insert(words.end(), {"--defaults", value, "--set", "http.contract=3"});
    const Ran ran = narad(words);
    EXPECT_EQ(ran.exit.code, 0) << ran.err;
    EXPECT_EQ(ran.err.find("warning: defaults") != std::string::npos, value == "0.14.0") << ran.err;
    EXPECT_THAT(
        read_text(dir_ / value + "/cluster.json") + read_text(dir_ / value + "/n1/narad.json"),
        AllOf(Not(HasSubstr("defaults")), Not(HasSubstr("contract")),
              Not(HasSubstr("metrics_unauthenticated"))));
  }
  Words words = creation("old");
  words.insert(words.end(), {"--defaults", "0.13.0"});
  changes_nothing(words, "upgrade guide");
}

TEST_F(ClusterSetup, RetiredSettingsOfAStoredDescription_ReachEveryLaterBundle) {
  using ::testing::AllOf, ::testing::HasSubstr;
  succeeds(update({"--defaults", "latest", "--set", "http.contract=3", "--set",
                   "storage.ingress_wal_prealloc=true"}));
  succeeds(update({"--renew"}));
  EXPECT_THAT(read_text(dir_ / "prod/current/n1/narad.json"),
              AllOf(HasSubstr(R"("defaults": "0.15.0",)"), HasSubstr(R"("contract": 3,)"),
                    HasSubstr(R"("ingress_wal_prealloc": true)")));
  changes_nothing(update({"--set", "http.contract=2"}), "upgrade guide");
}

TEST_F(ClusterSetup, StoredDescriptionThatAsksForTheOldApi_IsRefusedUntilItIsCorrected) {
  succeeds(update({"--defaults", "0.15.0"}));
  const std::string path = dir_ / "prod/current/cluster.json";
  std::string text = read_text(path);
  write_text(path, text.replace(text.find("0.15.0"), 6, R"(0.13.0", "http.contract=2)"));
  changes_nothing(update({"--renew"}), "upgrade guide");
  succeeds(update({"--defaults", "latest", "--unset", "http.contract"}));
}

TEST_F(ClusterSetup, SettingsThatARollbackNeeds_SurviveABundleWithoutThem) {
  using ::testing::AllOf, ::testing::HasSubstr;
  const auto has_both = AllOf(HasSubstr(R"("defaults": "0.15.0")"), HasSubstr(R"(contract": 3)"));
  succeeds(update({"--defaults", "latest", "--set", "http.contract=3"}));
  succeeds(install("prod/current/n1"));
  succeeds(update({"--unset", "defaults", "--unset", "http.contract", "--set", "log.level=warn"}));
  succeeds(install("prod/current/n1"));
  EXPECT_THAT(read_text(config_), AllOf(has_both, HasSubstr(R"("warn")")));
  write_text(config_, read_text(config_) + "// mine\n");
  succeeds(install("prod/current/n1", {"--replace-config"}));
  EXPECT_THAT(read_text(config_), AllOf(has_both, ::testing::Not(HasSubstr("// mine"))));
}

TEST_F(ClusterSetup, OwnSettingThatAsksForTheOldApi_IsNotCarriedIntoAReplacement) {
  std::filesystem::create_directories(dir_ / "root/etc/narad");
  write_text(config_, R"({"defaults": "0.13.0", "http": {"contract": 2}})");
  changes_nothing(install("prod/n1"), "upgrade guide");
  succeeds(install("prod/n1", {"--replace-config"}));
}

TEST_F(ClusterSetup, ChangedDescription_IsInstalledBesideTheOperatorsSettings) {
  const auto installs = [this](const char* said) {
    EXPECT_THAT(narad(install("prod/current/n1")).out, ::testing::HasSubstr(said));
  };
  const auto shown = [this](const char* key) {
    return narad({"config", "show", key, "--config", config_}).out;
  };
  installs("Start the node");
  installs("changes nothing");
  std::string own = read_text(config_) + "// mine\n";
  write_text(config_, own.replace(own.find(R"("info")"), 6, R"("warn")"));
  succeeds(update({"--renew"}));
  installs("needs a reload");
  succeeds(update({"--set", "log.level=debug", "--set", "topic.default_partitions=6"}));
  installs(
      "kept for log.level. --replace-config installs the bundle's.\nA running node needs a restart "
      "for topic.default_partitions.");
  EXPECT_EQ(shown("log.level") + shown("topic.default_partitions"), "warn\n6\n");
  succeeds(update({"--unset", "topic.default_partitions"}));
  installs("needs a restart");
  EXPECT_EQ(shown("topic.default_partitions"), "3\n");
  EXPECT_THAT(read_text(config_), ::testing::EndsWith("// mine\n"));
  std::filesystem::permissions(dir_ / "root/etc/narad/node.key",
                               std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add);
  EXPECT_THAT(narad({"config", "check", "--config", config_}).err,
              ::testing::HasSubstr("other users can read"));
}

TEST_F(ClusterSetup, EditedDescription_MayHaveCommentsButNoOtherId) {
  const std::string path = dir_ / "prod/cluster.json", first = read_text(path);
  const auto edit = [&](const std::string& from, const std::string& to) {
    write_text(path, std::string(first).replace(first.find(from), from.size(), to));
  };
  edit("n2=", "n9=");
  changes_nothing(update({"--renew"}), "the id of a node cannot change");
  edit("n2=127.0.0.2", "n2=a b");
  changes_nothing(update({"--renew"}), "line 5");
  edit(R"("added": [],)", R"("added": [], // none)");
  succeeds(update({"--renew"}));
}

TEST_F(ClusterSetup, InitThatCannotWork_WritesNothing) {
  changes_nothing(creation("prod"), "already holds a cluster");
  write_text(dir_ / "ca.key", "the user's");
  changes_nothing(creation("."), "./ca.key exists");
  changes_nothing(update({"--add", "--node", "n1=127.0.0.9"}), "already has a node n1");
  changes_nothing(update({"--remove", "n1"}), "at least three");
  changes_nothing(update({"--set", "http.contrat=3"}), "no setting");
  changes_nothing(update({"--set", "http.max_connections=three"}),
                  "http.max_connections: expected");
  changes_nothing(update({"--set", "sqs.addr=:1"}), "is generated");
  changes_nothing(update({"--finish-rotation"}), "no rotation");
  changes_nothing(update({"--renew", "--trusted-proxy", "lb"}), "write an IP address");
  changes_nothing(update({"--renew", "--add"}), "only one of", 2);
  changes_nothing(update({"--add"}), "give --node", 2);
  changes_nothing({"cluster", "init", "--out", "prod/n1", "--renew"}, "has no cluster.json");
  succeeds(update({"--rotate-secret"}));
  changes_nothing(update({"--rotate-secret"}), "not finished");
}

TEST_F(ClusterSetup, PackagedConfiguration_IsSavedAndAnEditedOneIsKept) {
  std::filesystem::create_directories(dir_ / "root/etc/narad");
  const std::string packaged = read_text("packaging/narad.json");
  write_text(config_, packaged);
  succeeds(install("prod/n1"));
  EXPECT_EQ(read_text(config_ + ".old-1"), packaged);
  const std::string edited = read_text(config_) + "// a change\n";
  write_text(config_, edited);
  succeeds(update({"--renew"}));
  succeeds(install("prod/update-1/n1"));
  EXPECT_EQ(read_text(config_), edited);
  EXPECT_EQ(read_text(dir_ / "root/etc/narad/node.pem"),
            read_text(dir_ / "prod/update-1/n1/node.pem"));
  succeeds(install("prod/update-1/n1", {"--replace-config"}));
  EXPECT_EQ(read_text(config_ + ".old-2"), edited);
}

TEST_F(ClusterSetup, WrongBundle_IsNotInstalled) {
  succeeds(install("prod/n1"));
  succeeds(creation("new/other"));
  succeeds(update({"--rotate-secret"}));
  succeeds(update({"--finish-rotation"}));
  changes_nothing(install("prod"), "a bundle is the directory");
  changes_nothing(install("prod/n2"), "it configures node n1, and the bundle is for n2");
  changes_nothing(install("new/other/n1"), "another CA");
  changes_nothing(install("prod/update-2/n1"), "--rotate-secret must be installed first");
  succeeds(install("prod/update-1/n1"));
  changes_nothing(install("prod/n1"), "older than the installed bundle");
  succeeds(install("prod/update-2/n1"));
  changes_nothing(install("prod/update-1/n1"), "which came from update-2");
  const std::string installed_key = read_text(dir_ / "prod/update-2/n1/node.key");
  write_text(dir_ / "prod/update-2/n1/node.key", read_text(dir_ / "prod/n1/node.key"));
  changes_nothing(install("prod/update-2/n1"), "cannot work on this machine");
  succeeds(install("new/other/n1", {"--force"}));
  EXPECT_EQ(read_text(dir_ / "root/etc/narad/node.key.old-1"), installed_key);
}

TEST_F(ClusterSetup, DataOfANodeThatRanAlone_IsRefused) {
  Child alone({narad_binary(), "serve", "--addr", "127.0.0.1:0", "--node-id", "n1", "--data-dir",
               dir_ / "root/var/lib/narad"},
              {.env = {{"NARAD_SECURITY_ENABLED", "false"}, {"NARAD_STORAGE_RESERVE_BYTES", "0"}},
               .cwd = {}});
  ASSERT_TRUE(alone.line_with("status page", std::chrono::seconds(60))) << alone.err();
  alone.kill9();
  changes_nothing(install("prod/n1"), "has run alone");
}

TEST_F(ClusterSetup, ServiceUser_CanReadItsSecretsButNotChangeThem) {
  changes_nothing(install("prod/n1", {"--user", "no-such-user"}), "has no user no-such-user");
  if (::geteuid() != 0) GTEST_SKIP() << "needs root";
  succeeds(install("prod/n1", {"--user", "nobody"}));
  const struct stat key = status_of(dir_ / "root/etc/narad/node.key");
  const struct stat data = status_of(dir_ / "root/var/lib/narad");
  EXPECT_EQ(key.st_mode & 0777, 0640u);
  EXPECT_EQ(key.st_uid, 0u);
  EXPECT_NE(data.st_uid, 0u);
  EXPECT_EQ(key.st_gid, data.st_gid);
}

}  // namespace
}  // namespace narad::e2e
