// TLS of the built binary: for clients, with certificates renewed on SIGHUP, and between nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <signal.h>

#include <deque>
#include <filesystem>
#include <optional>

#include "cmd/narad/e2e/cluster.h"
#include "cmd/narad/e2e/consumers_for_test.h"
#include "pkg/base/text.h"
#include "pkg/env/real/runtime.h"
#include "pkg/env/real/test_certificates.h"
#include "pkg/env/real/tls.h"
#include "pkg/http/client.h"

namespace narad::e2e {
namespace {

using narad::testing::CertificateAuthority;
using ::testing::HasSubstr;

Task<int> get_health(Env& env, std::uint16_t port, std::shared_ptr<std::string> out) {
  http::Client client(env);
  http::ClientRequest request(http::Method::get, "/healthz");
  auto r = co_await client.request(Endpoint{"127.0.0.1", port}, std::move(request),
                                   Deadline::after(env, std::chrono::seconds(10)));
  *out = r ? cat("status ", r.value().status) : r.error().text();
  client.close_idle();
  co_return 0;
}

// GET /healthz by TLS, believing the authority named in `files`.
std::string healthz(std::uint16_t port, const TlsFiles& files) {
  auto context = TlsContext::load(files);
  EXPECT_TRUE(context) << context.error().text();
  RuntimeOptions options;
  options.log.level = LogLevel::error;
  Runtime runtime(options);
  TlsNet net(runtime.env().net, runtime.env().executor, context.value());
  Env env = with_net(runtime.env(), net);
  auto answer = std::make_shared<std::string>();
  EXPECT_EQ(runtime.run(get_health(env, port, answer)), 0);
  runtime.shutdown();
  return *answer;
}

void replace(const std::string& from, const std::string& to) {
  std::filesystem::copy_file(from, to, std::filesystem::copy_options::overwrite_existing);
}

TEST(TlsOfClients, CertificateRenewedOnSighup_IsShownToThoseWhoComeThen) {
  CertificateAuthority first("first"), second("second");
  const TlsFiles one = first.issue("server"), two = second.issue("server");
  const TlsFiles believes_first = first.issue("client"), believes_second = second.issue("client");
  TempDir directory;
  const std::string cert = directory / "cert.pem", key = directory / "key.pem";
  replace(one.cert_file, cert);
  replace(one.key_file, key);
  BrokerOptions options;
  options.env["NARAD_HTTP_TLS_CERT_FILE"] = cert;
  options.env["NARAD_HTTP_TLS_KEY_FILE"] = key;
  Broker broker(directory / "data", options);
  ASSERT_TRUE(broker.start()) << broker.why();
  EXPECT_EQ(healthz(broker.port(), believes_first), "status 200");
  EXPECT_NE(healthz(broker.port(), believes_second), "status 200");
  EXPECT_FALSE(Http(broker.port()).get("/healthz"));  // without TLS

  replace(two.cert_file, cert);
  replace(two.key_file, key);
  broker.child().signal(SIGHUP);
  ASSERT_TRUE(broker.child().line_with("settings reloaded", std::chrono::seconds(10)));
  EXPECT_EQ(healthz(broker.port(), believes_second), "status 200");
  EXPECT_NE(healthz(broker.port(), believes_first), "status 200");

  // One that cannot be used changes nothing.
  write_text(cert, "no certificate");
  broker.child().signal(SIGHUP);
  auto line = broker.child().line_with(
      "cannot reload the TLS certificates; keeping the current ones", std::chrono::seconds(10));
  ASSERT_TRUE(line);
  EXPECT_THAT(*line, HasSubstr(cert));
  EXPECT_EQ(healthz(broker.port(), believes_second), "status 200");
  EXPECT_EQ(broker.terminate()->code, 0);
}

TEST(TlsOfClients, Session_IsResumedOnlyInTls13AndUntilTheCertificateChanges) {
  CertificateAuthority ca("one");
  const TlsFiles one = ca.issue("one"), two = ca.issue("two");
  TempDir directory;
  BrokerOptions options;
  options.env["NARAD_HTTP_TLS_CERT_FILE"] = one.cert_file;
  options.env["NARAD_HTTP_TLS_KEY_FILE"] = one.key_file;
  Broker broker(directory / "data", options);
  ASSERT_TRUE(broker.start()) << broker.why();
  const auto resumes = [](Http& http) {
    http.disconnect();
    EXPECT_EQ(http.get("/healthz").value_or(Answer()).status, 200);
    return http.has_resumed();
  };
  Http modern(broker.port()), old(broker.port());
  modern.use_tls();
  old.use_tls(TLS1_2_VERSION);
  EXPECT_FALSE(resumes(modern) || resumes(old));
  EXPECT_TRUE(resumes(modern));
  EXPECT_TRUE(resumes(modern));
  EXPECT_FALSE(resumes(old));

  replace(two.cert_file, one.cert_file);
  replace(two.key_file, one.key_file);
  broker.child().signal(SIGHUP);
  ASSERT_TRUE(broker.child().line_with("settings reloaded", std::chrono::seconds(10)));
  EXPECT_FALSE(resumes(modern));
  EXPECT_TRUE(resumes(modern));
  EXPECT_EQ(broker.terminate()->code, 0);
}

// A certificate that loads, but that no peer accepts, does not prevent the start, and never
// replaces one that works.
TEST(TlsOfClients, UnusableCertificate_IsReportedAtTheStartAndRefusedOnSighup) {
  CertificateAuthority ca("expired"), foreign("foreign");
  const TlsFiles expired = ca.issue("old", -60), good = ca.issue("new");
  TempDir directory;
  const std::string cert = directory / "cert.pem", key = directory / "key.pem";
  const auto install = [&](const TlsFiles& files) {
    replace(files.cert_file, cert);
    replace(files.key_file, key);
  };
  install(expired);
  BrokerOptions options;
  options.env["NARAD_HTTP_TLS_CERT_FILE"] = options.env["NARAD_CLUSTER_TLS_CERT_FILE"] = cert;
  options.env["NARAD_HTTP_TLS_KEY_FILE"] = options.env["NARAD_CLUSTER_TLS_KEY_FILE"] = key;
  options.env["NARAD_CLUSTER_TLS_CA_FILE"] = ca.ca_file();
  Broker broker(directory / "data", options);
  ASSERT_TRUE(broker.start()) << broker.why();
  EXPECT_THAT(broker.log(), HasSubstr("starting with a TLS certificate that peers will reject"));

  install(good);
  broker.child().signal(SIGHUP);
  ASSERT_TRUE(broker.child().line_with("settings reloaded", std::chrono::seconds(10)));
  for (const TlsFiles& files : {expired, foreign.issue("new")}) {
    install(files);
    broker.child().signal(SIGHUP);
    for (const char* use : {"cluster", "http"}) {
      const auto line =
          broker.child().line_with("keeping the current ones", std::chrono::seconds(10));
      ASSERT_TRUE(line);
      EXPECT_THAT(*line, ::testing::AllOf(HasSubstr(use), HasSubstr(cert)));
    }
    EXPECT_EQ(healthz(broker.port(), good), "status 200");
  }
  EXPECT_EQ(broker.terminate()->code, 0);
}

// The commands speak to such a broker, and believe it only if its certificate is for the address
// that they were given.
TEST(TlsOfClients, Commands_TalkToAnHttpsServerThatTheAuthorityVouchesFor) {
  CertificateAuthority ca("commands"), other("nobody");
  const TlsFiles files = ca.issue("server", 3600, "IP:127.0.0.1");
  TempDir directory;
  BrokerOptions options;
  options.env["NARAD_SECURITY_ENABLED"] = "false";
  options.env["NARAD_HTTP_TLS_CERT_FILE"] = files.cert_file;
  options.env["NARAD_HTTP_TLS_KEY_FILE"] = files.key_file;
  Broker broker(directory / "data", options);
  ASSERT_TRUE(broker.start()) << broker.why();
  const auto narad = [&](std::string host, std::string ca_file) {
    ChildOptions o;
    o.env["NARAD_CONFIG_DIR"] = directory / "config";
    std::vector<std::string> words{narad_binary(), "topic", "ls", "--server",
                                   cat("https://", host, ":", broker.port())};
    if (!ca_file.empty()) words.insert(words.end(), {"--cafile", ca_file});
    return run(words, o);
  };
  const Ran good = narad("127.0.0.1", ca.ca_file());
  EXPECT_EQ(good.exit.code, 0) << good.err;
  EXPECT_EQ(good.out, "no topics\n");
  EXPECT_THAT(narad("127.0.0.1", other.ca_file()).err, HasSubstr("certificate verify failed"));
  EXPECT_THAT(narad("127.0.0.1", "").err, HasSubstr("certificate verify failed"));
  EXPECT_THAT(narad("localhost", ca.ca_file()).err, HasSubstr("certificate verify failed"))
      << "it is for another name";
  EXPECT_THAT(narad("127.0.0.1", directory / "none.pem").err, HasSubstr("cannot use the CA"));
}

// What the broker grows by for each connection that has carried much both ways and stays open.
Task<int> measure_idle(Env& env, Broker& broker, double& kib_each) {
  constexpr int kWarmUp = 100, kMeasured = 1000;
  const Endpoint at{"127.0.0.1", broker.port()};
  std::deque<http::Client> clients;
  double before = 0;
  for (int i = 0; i < kWarmUp + kMeasured; ++i) {
    if (i == kWarmUp) before = usage(broker.child().pid()).rss_mib;
    http::Client& client = clients.emplace_back(env);
    const Deadline until = Deadline::after(env, std::chrono::seconds(30));
    http::ClientRequest upload(http::Method::get, "/v1/openapi.json");
    const http::ClientRequest download = upload;
    upload.body.assign(32 << 10, 'x');
    const auto refusal = co_await client.request(at, std::move(upload), until);
    EXPECT_TRUE(refusal && refusal.value().status == 400);
    const auto answer = co_await client.request(at, download, until);
    EXPECT_TRUE(answer && answer.value().body.size() > (32 << 10));
    EXPECT_EQ(clients.back().idle(), 1u);
  }
  kib_each = (usage(broker.child().pid()).rss_mib - before) * 1024 / kMeasured;
  for (http::Client& client : clients) client.close_idle();
  co_return 0;
}

TEST(TlsOfClients, IdleConnection_KeepsNothingOfWhatItCarried) {
  CertificateAuthority ca("idle");
  const TlsFiles files = ca.issue("server");
  TempDir directory;
  BrokerOptions options;
  options.env["NARAD_HTTP_TLS_CERT_FILE"] = files.cert_file;
  options.env["NARAD_HTTP_TLS_KEY_FILE"] = files.key_file;
  Broker broker(directory / "data", options);
  ASSERT_TRUE(broker.start()) << broker.why();
  // OpenSSL keeps the keys of the exchange; which group a client prefers varies with its system.
  const auto context = TlsContext::load(files).value();
  ASSERT_EQ(SSL_CTX_set1_groups_list(static_cast<SSL_CTX*>(context->native()), "X25519"), 1);
  Runtime runtime;
  TlsNet net(runtime.env().net, runtime.env().executor, context);
  Env env = with_net(runtime.env(), net);
  double each = 0;
  EXPECT_EQ(runtime.run(measure_idle(env, broker, each)), 0);
  runtime.shutdown();
  std::printf("an idle client connection with TLS: %.1f KiB\n", each);
  EXPECT_LT(each, 32) << "each has carried more than that in both directions";
}

TEST(TlsOfClients, CertificateThatCannotBeRead_RefusesTheStart) {
  TempDir directory;
  BrokerOptions options;
  options.env["NARAD_HTTP_TLS_CERT_FILE"] = directory / "none.pem";
  options.env["NARAD_HTTP_TLS_KEY_FILE"] = directory / "none.key";
  Broker broker(directory / "data", options);
  EXPECT_FALSE(broker.start());
  EXPECT_THAT(broker.why(), HasSubstr(cat("cannot use the certificate ", directory / "none.pem")));
}

TEST(TlsOfNodes, ThreeNodesWithCertificates_FormAClusterAndHandOver) {
  CertificateAuthority ca("cluster");
  const TlsFiles files = ca.issue("node");
  ClusterOptions options;
  options.env["NARAD_CLUSTER_TLS_CERT_FILE"] = files.cert_file;
  options.env["NARAD_CLUSTER_TLS_KEY_FILE"] = files.key_file;
  options.env["NARAD_CLUSTER_TLS_CA_FILE"] = files.ca_file;
  Cluster cluster(options);
  ASSERT_TRUE(cluster.start()) << cluster.why();
  cluster.create_topic("orders", 3);
  std::set<std::string> payloads;
  for (int i = 0; i < 30; ++i) {
    const std::string payload = cat("p", i);
    auto answer = Http(cluster.node(static_cast<std::size_t>(i % 3)).port())
                      .post("/v1/topics/orders/produce", payload);
    ASSERT_TRUE(answer);
    ASSERT_EQ(answer->status, 202);
    payloads.insert(payload);
  }
  EXPECT_EQ(consume_all(cluster, "orders", payloads, std::chrono::seconds(30)),
            std::set<std::string>());
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(cluster.node(i).child().out().find("without TLS"), std::string::npos);
  }
}

}  // namespace
}  // namespace narad::e2e
