// Tests a node whose client connections are served by I/O threads. These tests also run under
// ThreadSanitizer (.ci/tsan), and fail if the node reports a race.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "pkg/base/text.h"
#include "pkg/env/real/runtime.h"
#include "pkg/env/real/test_certificates.h"
#include "pkg/http/client.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;
using http::Method;
using narad::testing::CertificateAuthority;
using ::testing::HasSubstr;
using ::testing::Not;

// A user with one kept-alive TLS connection, who trusts only `ca`.
class TlsUser {
 public:
  TlsUser(const Broker& broker, const CertificateAuthority& ca, std::string_view name,
          std::string_view password)
      : at_{"127.0.0.1", broker.port()},
        authorization_(http::basic_authorization(name, password)),
        net_(runtime_.env().net, runtime_.env().executor,
             TlsContext::trust({at_.host, ca.ca_file()}).value()) {}
  ~TlsUser() { runtime_.shutdown(); }

  // Returns the status of the response, or 0 if there was none.
  int call(Method method, std::string target, std::string body = "") {
    http::ClientRequest request(method, std::move(target));
    request.headers.add("Authorization", authorization_);
    request.headers.add("X-Narad-Client", "e2e");
    request.body = std::move(body);
    return runtime_.run(send(std::move(request)));
  }
  int list_topics() { return call(Method::get, "/v1/topics"); }
  bool connected() const { return client_.idle() == 1; }

 private:
  Task<int> send(http::ClientRequest request) {
    auto response = co_await client_.request(at_, std::move(request), Deadline::after(env_, 60s));
    co_return response ? response.value().status : 0;
  }

  const Endpoint at_;
  const std::string authorization_;
  Runtime runtime_;
  TlsNet net_;
  Env env_ = with_net(runtime_.env(), net_);
  http::Client client_{env_};
};

class IoThreads : public ::testing::Test {
 protected:
  IoThreads() {
    broker.env()["NARAD_HTTP_IO_THREADS"] = "2";
    broker.env()["TSAN_OPTIONS"] = "halt_on_error=1";
  }
  void TearDown() override {
    if (broker.child().running()) EXPECT_EQ(broker.terminate(60s).value_or(Exit{}).code, 0);
    EXPECT_THAT(broker.log(), Not(HasSubstr("ThreadSanitizer")));
  }

  void install_certificate(CertificateAuthority& issuer) {
    const TlsFiles files = issuer.issue("server", 3600, "IP:127.0.0.1");
    write_text(dir / "cert.pem", read_text(files.cert_file));
    write_text(dir / "key.pem", read_text(files.key_file));
  }
  void start_with_tls_and_users() {
    install_certificate(ca);
    broker.env()["NARAD_HTTP_TLS_CERT_FILE"] = dir / "cert.pem";
    broker.env()["NARAD_HTTP_TLS_KEY_FILE"] = dir / "key.pem";
    broker.env()["NARAD_SECURITY_ENABLED"] = "true";
    broker.env()["NARAD_ADMIN_PASSWORD"] = "first";
    ASSERT_TRUE(broker.start()) << broker.why();
    // The first user is created a moment after the node is ready.
    TlsUser admin(broker, ca, "admin", "first");
    ASSERT_TRUE(soon([&] { return admin.list_topics() == 200; }, 60s));
  }

  std::set<std::string> io_thread_names() {
    std::set<std::string> names;
    for (const auto& task :
         std::filesystem::directory_iterator(cat("/proc/", broker.child().pid(), "/task"))) {
      const std::string name = read_text(task.path() / "comm");
      if (name.starts_with("narad-io")) names.insert(name.substr(0, name.find('\n')));
    }
    return names;
  }

  // Produces to the topic "t" on eight connections, and sends `signal` to the node meanwhile.
  // Returns the payloads that got a 202.
  std::set<std::string> produce_until(int signal) {
    std::mutex mutex;
    std::set<std::string> accepted;
    std::vector<std::jthread> producers;
    for (int id = 0; id < 8; ++id) {
      producers.emplace_back([&, id] {
        Http http(broker.port());
        for (int n = 0;; ++n) {
          const std::string payload = cat("signal ", signal, " producer ", id, " message ", n);
          const auto answer = http.post("/v1/topics/t/produce", payload);
          if (!answer || answer->status != 202) return;
          const std::lock_guard lock(mutex);
          accepted.insert(payload);
        }
      });
    }
    EXPECT_TRUE(soon(
        [&] {
          const std::lock_guard lock(mutex);
          return accepted.size() >= 500;
        },
        60s));
    broker.child().signal(signal);
    producers.clear();
    return accepted;
  }

  TempDir dir;
  CertificateAuthority ca{"io-threads"};
  Broker broker{dir / "data"};
};

TEST_F(IoThreads, Setting_DecidesWhichThreadsExist) {
  ASSERT_TRUE(broker.start()) << broker.why();
  EXPECT_THAT(broker.log(), HasSubstr(R"("io_threads":2)"));
  EXPECT_TRUE(
      soon([&] { return io_thread_names() == std::set<std::string>{"narad-io-0", "narad-io-1"}; }));
  ASSERT_TRUE(broker.terminate(60s));
  broker.env()["NARAD_HTTP_IO_THREADS"] = "0";
  ASSERT_TRUE(broker.start()) << broker.why();
  EXPECT_THAT(broker.log(), HasSubstr(R"("io_threads":0)"));
  EXPECT_EQ(broker.client().get("/healthz").value().status, 200);
  EXPECT_THAT(io_thread_names(), ::testing::IsEmpty());
}

TEST_F(IoThreads, ChangedPasswordOrDeletedUser_AppliesToTheNextRequestOfAConnection) {
  ASSERT_NO_FATAL_FAILURE(start_with_tls_and_users());
  TlsUser admin(broker, ca, "admin", "first");
  ASSERT_EQ(admin.call(Method::post, "/v1/topics", R"({"name":"t","partitions":1})"), 201);
  ASSERT_EQ(admin.call(Method::post, "/v1/users",
                       R"({"username":"svc","password":"old",)"
                       R"("grants":[{"action":"produce","patterns":["t"]}]})"),
            201);
  const auto produce = [](TlsUser& user, std::size_t bytes) {
    return user.call(Method::post, "/v1/topics/t/produce", std::string(bytes, 'x'));
  };
  // The login for a large body is checked before the body is read, so both sizes are tried.
  const auto expect_revoked_by = [&](const char* password, const std::function<int()>& change) {
    TlsUser small(broker, ca, "svc", password), large(broker, ca, "svc", password);
    EXPECT_EQ(produce(small, 10), 202);
    EXPECT_EQ(produce(large, 100'000), 202);
    EXPECT_EQ(change(), 204);
    EXPECT_TRUE(small.connected() && large.connected());
    EXPECT_EQ(produce(small, 10), 401);
    EXPECT_EQ(produce(large, 100'000), 401);
  };
  expect_revoked_by("old", [&] {
    return admin.call(Method::put, "/v1/users/svc/password", R"({"new_password":"new"})");
  });
  expect_revoked_by("new", [&] { return admin.call(Method::delete_, "/v1/users/svc"); });
}

TEST_F(IoThreads, CertificateRenewedOnSighup_IsUsedForNewConnectionsOfEveryThread) {
  ASSERT_NO_FATAL_FAILURE(start_with_tls_and_users());
  TlsUser earlier(broker, ca, "admin", "first");
  ASSERT_EQ(earlier.list_topics(), 200);
  CertificateAuthority renewed("io-threads-renewed");
  install_certificate(renewed);
  broker.child().signal(SIGHUP);
  ASSERT_TRUE(broker.child().line_with("settings reloaded", 60s));
  for (int thread = 0; thread < 2; ++thread) {
    EXPECT_EQ(TlsUser(broker, renewed, "admin", "first").list_topics(), 200);
  }
  EXPECT_EQ(TlsUser(broker, ca, "admin", "first").list_topics(), 0);
  EXPECT_EQ(earlier.list_topics(), 200) << "an open connection keeps its certificate";
}

TEST_F(IoThreads, LongPollWhoseClientHangsUp_LeasesNothing) {
  // The poll would outlast the test if it were not cancelled.
  for (const char* name : {"MAX_CONSUME_WAIT", "SHUTDOWN_GRACE"})
    broker.env()[cat("NARAD_HTTP_", name)] = "100s";
  broker.env()["NARAD_HTTP_WRITE_TIMEOUT"] = "200s";
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  Http http(broker.port()), poller(broker.port());
  const auto in_flight = [&](int requests) {  // including the request for the metrics
    const std::string line = cat("narad_http_requests_in_flight ", requests, "\n");
    return soon([&] { return http.get("/metrics").value().body.find(line) != std::string::npos; });
  };
  ASSERT_TRUE(poller.ask("GET", "/v1/topics/t/consume?wait=100s"));
  ASSERT_TRUE(in_flight(2));
  poller.disconnect();
  ASSERT_TRUE(in_flight(1));
  ASSERT_EQ(http.post("/v1/topics/t/produce", "m").value().status, 202);
  const Answer got = http.get("/v1/topics/t/consume?wait=20s").value();
  EXPECT_EQ(text_field(got.body, "payload"), "m");
  EXPECT_THAT(got.body, HasSubstr(R"("delivery_count":1)"));
}

TEST_F(IoThreads, SigtermAndKill9UnderLoad_LoseNoAcceptedMessage) {
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 3);
  std::set<std::string> missing;
  for (const int signal : {SIGTERM, SIGKILL}) {
    missing.merge(produce_until(signal));
    const auto exit = broker.child().wait(60s);
    ASSERT_TRUE(exit);
    EXPECT_EQ(exit->code, signal == SIGTERM ? 0 : -1);
    ASSERT_TRUE(broker.start()) << broker.why();
  }
  const auto all_stored = [&] {
    for (const Record& record : read_all(broker.port(), "t")) missing.erase(record.payload);
    return missing.empty();
  };
  EXPECT_TRUE(soon(all_stored, 60s)) << missing.size() << " messages are missing";
}

// With 32 descriptors, not all threads can start. With 150, they leave too few for the node.
TEST(IoThreadsStart, TooFewDescriptors_IsRefusedWithTheRemedy) {
  for (const int limit : {32, 150}) {
    TempDir dir;
    BrokerOptions options;
    options.wrapper = {"prlimit", cat("--nofile=", limit, ":", limit)};
    options.env["NARAD_HTTP_IO_THREADS"] = "16";
    Broker broker(dir / "data", options);
    ASSERT_FALSE(broker.start()) << limit;
    EXPECT_EQ(broker.child().wait(60s).value_or(Exit{}).code, 1) << broker.why();
    EXPECT_THAT(broker.why(), HasSubstr("ulimit -n"));
    EXPECT_THAT(broker.why(), HasSubstr("lower http.io_threads"));
  }
}

}  // namespace
}  // namespace narad::e2e
