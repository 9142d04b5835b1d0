// A node as a system service: notifications, exit statuses, secrets in files, and `narad config`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <filesystem>

#include "cmd/narad/e2e/broker.h"
#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
constexpr std::chrono::seconds kLimit{60};

// The socket on which systemd would listen.
class NotifySocket {
 public:
  explicit NotifySocket(const std::string& path)
      : fd_(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un at{};
    at.sun_family = AF_UNIX;
    path.copy(at.sun_path, sizeof at.sun_path - 1);
    EXPECT_EQ(::bind(fd_, reinterpret_cast<const sockaddr*>(&at), sizeof at), 0);
  }
  NotifySocket(const NotifySocket&) = delete;
  ~NotifySocket() { ::close(fd_); }

  // Skips messages until one starts with `state`. Returns false if none comes.
  bool receives(std::string_view state) const {
    const auto deadline = Clock::now() + kLimit;
    pollfd readable{fd_, POLLIN, 0};
    std::array<char, 512> message{};
    while (Clock::now() < deadline) {
      if (::poll(&readable, 1, 100) != 1) continue;
      const ssize_t n = ::recv(fd_, message.data(), message.size(), 0);
      if (n > 0 && std::string_view(message.data(), static_cast<std::size_t>(n)).starts_with(state))
        return true;
    }
    return false;
  }

 private:
  int fd_;
};

// Runs a shell command in `directory`, in which $0 is the binary.
Ran shell(const TempDir& directory, const std::string& command) {
  return run({"/bin/sh", "-c", command, narad_binary()},
             {.env = {{"HOME", directory.path()}}, .cwd = directory.path()});
}

TEST(Service, MemberWithoutItsPeers_ReportsListeningReloadWatchdogAndStop) {
  const TempDir directory;
  const NotifySocket systemd(directory / "notify");
  const auto ports = free_ports(3);
  BrokerOptions options;
  options.env = {{"NOTIFY_SOCKET", directory / "notify"},
                 {"WATCHDOG_USEC", "2000000"},
                 {"NARAD_NODE_ID", "n1"},
                 {"NARAD_CLUSTER_ADDR", cat("127.0.0.1:", ports[0])},
                 {"NARAD_CLUSTER_PEERS", cat("n1@127.0.0.1:", ports[0], ",n2@127.0.0.1:", ports[1],
                                             ",n3@127.0.0.1:", ports[2])}};
  Broker broker(directory / "data", options);
  broker.launch();
  ASSERT_TRUE(systemd.receives("READY=1")) << broker.log();
  EXPECT_TRUE(systemd.receives("WATCHDOG=1"));
  EXPECT_TRUE(systemd.receives("WATCHDOG=1"));
  broker.child().signal(SIGHUP);
  EXPECT_TRUE(systemd.receives("RELOADING=1"));
  EXPECT_TRUE(systemd.receives("READY=1"));
  broker.child().signal(SIGTERM);
  EXPECT_TRUE(systemd.receives("STOPPING=1"));
  EXPECT_EQ(broker.child().wait(kLimit).value_or(Exit{}).code, 0);
}

TEST(Service, BadConfiguration_FailsTheCheckAndExits78OnlyWithSysexits) {
  const TempDir directory;
  for (const char* http : {R"("adr": "")", R"("addr": "no.such.test:1")", R"("addr": ":0")",
                           R"("addr": "127.0.0.1:0", "tls_cert_file": "c", "tls_key_file": "k")"}) {
    write_text(directory / "c.json", cat(R"({"http": {)", http, "}}"));
    const Ran checked = shell(directory, "$0 config check --config c.json");
    EXPECT_EQ(checked.exit.code, 1) << http;
    EXPECT_THAT(checked.err, HasSubstr("config: ")) << http;
    EXPECT_EQ(shell(directory, "$0 serve --config c.json").exit.code, 1) << http;
    EXPECT_EQ(shell(directory, "$0 serve --sysexits --config c.json").exit.code, 78) << http;
  }
}

TEST(Service, BadConfiguration_IsAnErrorInTheJournal) {
  const TempDir directory;
  write_text(directory / "c.json", R"({"http": {"adr": ""}})");
  (void)shell(directory,
              ": >log; JOURNAL_STREAM=$(stat -c %d:%i log) $0 serve --config c.json 2>log");
  EXPECT_EQ(read_text(directory / "log").substr(0, 3), "<3>");
}

TEST(Service, ConfigCheck_WarnsOfWhatIsProbablyNotMeant) {
  const TempDir directory;
  write_text(directory / "c.json", R"({"audit": {"file": "none/log"}})");
  const Ran checked = shell(directory, "NARAD_CLUSTER_SECRET=x $0 config check --config c.json");
  EXPECT_EQ(checked.exit.code, 0);
  for (const char* warning :
       {"secret is short", "the directory none must exist", "http.addr is not set"}) {
    EXPECT_THAT(checked.err, HasSubstr(warning));
  }
}

TEST(Service, ConfigShow_GivesSourcesAndWarnsOfUnknownVariables) {
  const TempDir directory;
  write_text(directory / "secret", "hunter2\n");
  write_text(directory / "c.json",
             "{\n  // a note\n  \"cluster\": {\"secret_file\": \"secret\",},\n}\n");
  const Ran shown = shell(directory, "NARAD_LOG_LEVL=warn $0 config show --config c.json");
  EXPECT_EQ(shown.exit.code, 0) << shown.err;
  EXPECT_THAT(shown.out, HasSubstr("c.json, line 3, column 15"));
  EXPECT_THAT(shown.out, Not(HasSubstr("hunter2")));
  EXPECT_THAT(shown.err, HasSubstr("NARAD_LOG_LEVL is ignored (did you mean NARAD_LOG_LEVEL?)"));
  EXPECT_EQ(shell(directory, "NARAD_DATA_DIR='/a b' $0 config show storage.data_dir").out,
            "/a b\n");
  EXPECT_THAT(shell(directory, "$0 config show http.addr -o json").out,
              HasSubstr(R"({"name":"http.addr","value":"127.0.0.1:7942","source":"default"})"));
}

TEST(Service, GeneratedPassword_IsInAPrivateFileThatLogsIn) {
  const TempDir directory;
  const std::string address = cat("127.0.0.1:", free_ports(1)[0]);
  Child node({narad_binary(), "serve", "--addr", address, "--data-dir", directory / "data",
              "--log-level", "error"});
  const std::string file = directory / "data/admin-password";
  const auto deadline = Clock::now() + kLimit;
  while (node.err().find(file) == std::string::npos && Clock::now() < deadline &&
         !node.wait(Duration(20))) {
  }
  ASSERT_THAT(node.err(), HasSubstr(file));
  using std::filesystem::perms;
  EXPECT_EQ(std::filesystem::status(file).permissions(), perms::owner_read | perms::owner_write);

  const Ran ran = shell(directory, cat("set -e; export NARAD_ADDR=http://", address, R"(
      (cat data/admin-password; echo 'new pw') | $0 user add ann -u admin --password-stdin --user-password-stdin --grant produce:t
      NARAD_PASS_FILE=data/admin-password $0 topic add t -u admin
      printf 'new pw\r\nthe message' | $0 pub t -u ann --password-stdin
      $0 ctx add c --server "$NARAD_ADDR" --user admin --password-file data/admin-password
      $0 user ls)"));
  EXPECT_EQ(ran.exit.code, 0) << ran.err;
  EXPECT_THAT(ran.out, HasSubstr("\"ann\""));
  EXPECT_THAT(shell(directory, "$0 topic ls -p x --password-stdin").err,
              HasSubstr("give only one of"));
}

}  // namespace
}  // namespace narad::e2e
