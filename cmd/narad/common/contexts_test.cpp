#include "cmd/narad/common/contexts.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace narad::cli {
namespace {

// A directory of its own, and no NARAD_* variable from outside.
class Contexts : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = ::testing::TempDir() + "narad-contexts-XXXXXX";
    ASSERT_NE(::mkdtemp(pattern.data()), nullptr);
    directory_ = pattern;
    for (const char* name : {"NARAD_ADDR", "NARAD_USER", "NARAD_PASS", "NARAD_CAFILE",
                             "NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP"}) {
      ::unsetenv(name);
    }
    ::setenv("NARAD_CONFIG_DIR", (directory_ + "/deep/er").c_str(), 1);
  }
  void TearDown() override { std::filesystem::remove_all(directory_); }
  static Connection resolve(std::vector<std::string> words) {
    words.insert(words.begin(), {"topic", "ls"});
    Parsed p = parse(words);
    return resolve_connection(*p.arguments);
  }
  std::string directory_;
};

TEST_F(Contexts, SavedStore_ReadsBackAndIsPrivate) {
  std::string path = context_path().value();
  ContextStore store;
  store.current = "staging";
  store.contexts["staging"] = {"https://s", "admin", "p\"w", "/etc/ca.pem"};
  store.contexts["open"] = {"http://o", "", ""};
  ASSERT_TRUE(save_contexts(path, store));
  struct stat st{};
  ASSERT_EQ(::stat(path.c_str(), &st), 0);
  EXPECT_EQ(st.st_mode & 0777, 0600u);
  ASSERT_EQ(::stat((directory_ + "/deep/er").c_str(), &st), 0);
  EXPECT_EQ(st.st_mode & 0777, 0700u);
  auto back = load_contexts(path);
  ASSERT_TRUE(back) << back.error().text();
  EXPECT_EQ(back.value().current, "staging");
  EXPECT_EQ(back.value().contexts.at("staging").password, "p\"w");
  EXPECT_EQ(back.value().contexts.at("staging").ca_file, "/etc/ca.pem");
}

TEST_F(Contexts, Encoding_IsIndentedWithoutEmptyMembers) {
  ContextStore store;
  store.contexts["a"] = {"http://a", "", ""};
  EXPECT_EQ(encode_contexts(store),
            "{\n  \"contexts\": {\n    \"a\": {\n      \"server\": \"http://a\"\n    }\n  }\n}\n");
}

TEST_F(Contexts, AbsentFile_IsAnEmptyStoreAndADamagedOneAnError) {
  std::string path = context_path().value();
  ASSERT_TRUE(load_contexts(path));
  EXPECT_TRUE(load_contexts(path).value().contexts.empty());
  std::filesystem::create_directories(directory_ + "/deep/er");
  std::ofstream(path) << "{";
  EXPECT_FALSE(load_contexts(path));
  EXPECT_EQ(resolve({}).server, "http://127.0.0.1:7942");
}

TEST_F(Contexts, EachField_ComesFromTheHighestSource) {
  ContextStore store;
  store.current = "c";
  store.contexts["c"] = {"http://context", "context-user", "context-password"};
  ASSERT_TRUE(save_contexts(context_path().value(), store));
  EXPECT_EQ(resolve({}).server, "http://context");
  ::setenv("NARAD_ADDR", "http://variable", 1);
  ::setenv("NARAD_USER", "", 1);
  Connection c = resolve({"-p", "flag-password"});
  EXPECT_EQ(c.server, "http://variable");
  EXPECT_EQ(c.user, "context-user");
  EXPECT_EQ(c.password, "flag-password");
  EXPECT_EQ(resolve({"--server", "http://flag"}).server, "http://flag");
}

TEST_F(Contexts, AnotherServer_DoesNotGetTheLoginOfTheContext) {
  ContextStore store;
  store.current = "c";
  store.contexts["c"] = {"https://broker.example", "admin", "secret"};
  ASSERT_TRUE(save_contexts(context_path().value(), store));
  for (const char* other : {"https://other.example", "http://broker.example",
                            "https://broker.example:8443", "https://broker.example/proxy"}) {
    const Connection connection = resolve({"--server", other});
    EXPECT_EQ(connection.password, "") << other;
    EXPECT_TRUE(connection.login_withheld) << other;
  }
  EXPECT_EQ(resolve({"--server", "https://BROKER.example:443/"}).password, "secret");
  ::setenv("NARAD_ADDR", "https://other.example", 1);
  EXPECT_EQ(resolve({}).password, "");
}

TEST_F(Contexts, ListThatBeginsWithTheServerOfTheContext_DoesNotGetItsLogin) {
  ContextStore store;
  store.current = "c";
  store.contexts["c"] = {"https://a", "admin", "secret"};
  ASSERT_TRUE(save_contexts(context_path().value(), store));
  const Connection connection = resolve({"--server", "https://a,https://b"});
  EXPECT_EQ(connection.server, "https://a");
  EXPECT_EQ(connection.listed, (std::vector<std::string>{"https://a", "https://b"}));
  EXPECT_EQ(connection.password, "");
}

TEST_F(Contexts, NamedContext_ReplacesTheCurrentOneUnlessAVariableWouldOverrideIt) {
  ContextStore store;
  store.current = "a";
  store.contexts["a"] = {"http://a", "user-a", "password-a"};
  store.contexts["b"] = {"http://b", "user-b", "password-b"};
  ASSERT_TRUE(save_contexts(context_path().value(), store));
  const auto check = [](const std::string& name) {
    return check_named_context(
        *parse({"--password-stdin", "topic", "ls", "--ctx", name}).arguments);
  };
  EXPECT_EQ(resolve({"--ctx", "b"}).server, "http://b");
  EXPECT_EQ(resolve({"--ctx", "b"}).password, "password-b");
  EXPECT_TRUE(check("b"));
  EXPECT_EQ(check("c").error().code(), Errc::not_found);
  ::setenv("NARAD_USER", "other", 1);
  EXPECT_EQ(check("b").error().code(), Errc::invalid_argument);
}

TEST_F(Contexts, LoginWithoutTlsToAnotherMachine_IsRefusedUnlessAllowed) {
  const Connection remote{"broker.example:7942", "admin", "secret"};
  EXPECT_EQ(check_login_is_private(remote).error().code(), Errc::invalid_argument);
  EXPECT_TRUE(check_login_is_private({"http://broker.example", "", ""}));
  for (const char* safe :
       {"https://broker.example", "http://localhost:1", "127.0.0.2", "[::1]:1"}) {
    EXPECT_TRUE(check_login_is_private({safe, "admin", "secret"})) << safe;
  }
  ::setenv("NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP", "false", 1);
  EXPECT_FALSE(check_login_is_private(remote));
  ::setenv("NARAD_SECURITY_ALLOW_PLAINTEXT_HTTP", "true", 1);
  EXPECT_TRUE(check_login_is_private(remote));
}

}  // namespace
}  // namespace narad::cli
