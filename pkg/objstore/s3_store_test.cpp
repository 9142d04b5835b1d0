#include "pkg/env/real/test_certificates.h"
#include "pkg/objstore/s3_request.h"
#include "pkg/objstore/s3_responses.h"
#include "pkg/objstore/test_stores.h"

namespace narad::objstore {
namespace {

using sim::kAlways;
using std::chrono::seconds;
using ::testing::AnyOf;
using ::testing::Each;

TEST(S3Store, CallsInTurn_ShareOneConnectionAndSendOneRequestEach) {
  SimulatedS3 t;
  EXPECT_THAT(t.every_call(), ::testing::ElementsAre("ok", "x", "1", "ok", ""));
  EXPECT_EQ(t.bucket.connections, 1u);
  EXPECT_EQ(t.bucket.requests.total(), 5u);
}

// An instance metadata service that gives the keys of `bucket`, and only for a token.
class MetadataService {
 public:
  MetadataService(Env& env, const sim::Bucket& bucket)
      : bucket_(bucket),
        listener_(env.net.listen(Endpoint{"", 80}).value()),
        http_(
            env, {}, [](http::Request&) { return http::Admission{}; },
            [this](http::Request&& request) { return answer(std::move(request)); }),
        tasks_(env) {
    tasks_.spawn("accept", serve());
  }

 private:
  Task<void> serve() {
    for (;;) http_.serve(co_await accept(*listener_), nullptr);
  }
  Task<http::Response> answer(http::Request request) {
    if (request.method == http::Method::put &&
        request.headers.get("X-aws-ec2-metadata-token-ttl-seconds"))
      co_return http::json_response(200, "token");
    if (request.headers.get("X-aws-ec2-metadata-token") != "token")
      co_return http::empty_response(401);
    if (!request.target.ends_with("/web")) co_return http::json_response(200, "web\n");
    const Credentials& keys = bucket_.credentials;
    co_return http::json_response(
        200, cat(R"({"AccessKeyId":")", keys.access_key_id, R"(","SecretAccessKey":")",
                 keys.secret_access_key, R"(","Token":")", keys.session_token, "\"}"));
  }

  const sim::Bucket& bucket_;
  std::unique_ptr<Listener> listener_;
  http::Server http_;
  TaskGroup tasks_;
};

TEST(S3Store, InstanceRole_FollowsRotatedKeysAndOutlastsAnOutageOfTheService) {
  SimulatedS3 t;
  narad::sim::Machine service(t.solo.sim, t.solo.net, 2, "metadata");
  t.settings.access_key_id = t.settings.secret_access_key = "";
  t.settings.metadata_service = "http://metadata";
  t.open();
  EXPECT_THAT(t.put("k", "x"), IsUnavailable("the instance metadata service gave no credentials"));
  service.boot([&](Env& env) { return std::make_shared<MetadataService>(env, t.bucket); });
  for (const char* token : {"first", "second"}) {
    t.bucket.credentials.session_token = token;
    t.solo.sim.run_for(seconds(2));
    EXPECT_EQ(t.put("k", "x"), "ok") << token;
  }
  service.kill(narad::sim::Machine::Kill::process_exit);
  t.solo.sim.run_for(seconds(120));
  EXPECT_EQ(t.put("k", "x"), "ok");
}

TEST(S3Store, Encryption_IsAskedForAndSignedOnlyInAPut) {
  Settings settings = sim::Bucket{}.settings("s3");
  settings.kms_key_id = "alias/narad";
  EXPECT_THAT(outcome(validate(settings)), ::testing::HasSubstr("needs the encryption aws:kms"));
  settings.encryption = "aws:kms";
  const auto headers = [&](const S3Call& call) {
    return signed_request(call, s3_target(settings).value(), sim::Bucket{}.credentials,
                          UnixMillis(0))
        .headers;
  };
  const auto put = headers({.method = http::Method::put, .key = "k", .content = content_of("x")});
  EXPECT_EQ(put.get("x-amz-server-side-encryption"), "aws:kms");
  EXPECT_EQ(put.get("x-amz-server-side-encryption-aws-kms-key-id"), "alias/narad");
  EXPECT_THAT(std::string(put.get("Authorization").value_or("")),
              ::testing::HasSubstr("-kms-key-id"));
  EXPECT_EQ(headers({.key = "k"}).get("x-amz-server-side-encryption"), std::nullopt);
}

TEST(S3Store, KmsErrors_AreRetriedOnlyIfKmsIsBusy) {
  EXPECT_EQ(explain({400, "KMS.ThrottlingException", "", ""}, {}).kind, Failure::Kind::transient);
  for (const S3Error& error : {S3Error{400, "KMS.DisabledException", "", ""},
                               S3Error{403, "AccessDenied", "not allowed: kms:Decrypt", ""}}) {
    EXPECT_EQ(explain(error, {}).kind, Failure::Kind::permanent);
    EXPECT_THAT(explain(error, {}).text, ::testing::HasSubstr("allow kms:GenerateDataKey"));
  }
}

TEST(S3Store, ExpiryRule_IsReportedWithItsDay) {
  SimulatedS3 t;
  t.bucket.objects["k"] = "x";
  const auto expiry = [&](std::string header) {
    t.bucket.expiration = std::move(header);
    return Lifecycle().expiry_of({"k", 1}, UnixMillis(0),
                                 t.run(t.store->head("k")).value().announced);
  };
  EXPECT_FALSE(expiry(""));
  EXPECT_FALSE(expiry("NotImplemented"));
  EXPECT_EQ(
      expiry(R"(expiry-date="Thu, 23 Dec 2027 00:00:00 GMT", rule-id="a%20b")").value().text(),
      "the bucket's lifecycle rule \"a b\" will delete it on 2027-12-23");
  EXPECT_EQ(expiry(R"(expiry-date="soon")").value().at, UnixMillis(0));
}

TEST(S3Store, LifecycleRules_AreEmptyIfRefusedAndAnErrorIfTheStoreFails) {
  SimulatedS3 t;
  EXPECT_TRUE(t.run(t.store->lifecycle_rules()).value().empty());
  t.bucket.lifecycle = "";
  EXPECT_TRUE(t.run(t.store->lifecycle_rules()).value().empty());
  t.bucket.lifecycle = "<Rule><ID>tidy</ID></Rule>";
  EXPECT_EQ(t.run(t.store->lifecycle_rules()).value().at(0).id, "tidy");
  t.bucket.faults.error_under_200 = kAlways;
  EXPECT_EQ(t.run(t.store->lifecycle_rules()).error().code(), Errc::unavailable);
}

TEST(S3Store, BucketRefusesOverwrites_OnlyAPutOfTheSameContentSucceeds) {
  SimulatedS3 t;
  t.bucket.versions_max = 1;
  for (const char* content : {"ab", ""}) {
    const std::string key = cat('k', content);
    EXPECT_EQ(t.put(key, content), "ok");
    EXPECT_EQ(t.put(key, content), "ok");
  }
  for (const char* other : {"", "a", "ac", "abc"})
    EXPECT_THAT(t.put("kab", other), IsUnavailable("MaxVersionsExceeded"));
}

TEST(S3Store, ListingRepeatsItsStart_ThatKeyIsLeftOut) {
  SimulatedS3 t;
  t.bucket.repeats_start = true;
  t.bucket.objects = {{"a", ""}, {"b", ""}};
  for (const std::size_t count : {1u, 10u}) {
    EXPECT_THAT(t.run(t.store->list_first("", "a", count)).value().objects,
                ::testing::ElementsAre(Object{"b", 0}));
    EXPECT_TRUE(t.run(t.store->list_first("", "b", count)).value().objects.empty());
  }
}

TEST(S3Store, VirtualHostAddressing_ReachesTheBucket) {
  SimulatedS3 t(1, "bucket.s3");
  t.settings.endpoint = "http://s3";
  t.settings.addressing = "virtual";
  t.open();
  EXPECT_EQ(t.try_out(), "ok");
}

TEST(S3Store, List_LeavesOutOtherPrefixesAndInvalidKeys) {
  SimulatedS3 t;
  t.settings.store += "/p";
  t.open();
  t.bucket.objects = {{"o/a", ""},  {"p/", ""},   {"p/../x", ""},
                      {"p/a", "x"}, {"p/d/", ""}, {"p2", ""}};
  EXPECT_EQ(t.list(""), "a=1 ");
}

TEST(S3Store, ShortAndEmptyPages_AreFollowedToTheEnd) {
  SimulatedS3 t;
  std::string expected;
  for (int i = 100; i < 160; ++i) {
    t.bucket.objects[cat(i)] = "x";
    expected += cat(i, "=1 ");
  }
  t.bucket.faults.short_page = kAlways;
  EXPECT_EQ(t.list(""), expected);
}

TEST(S3Store, LastingServerError_IsNamedAfterFourAttempts) {
  for (const auto& [fault, cause] : {std::pair{&sim::Faults::internal_error, "HTTP 500"},
                                     std::pair{&sim::Faults::slow_down, "HTTP 503"}}) {
    SimulatedS3 t;
    t.bucket.faults.*fault = kAlways;
    EXPECT_THAT(t.every_call(), Each(IsUnavailable(cause)));
    EXPECT_EQ(t.bucket.requests.total(), 5u * 4);
  }
}

TEST(S3Store, ErrorUnder200_IsNeverASuccess) {
  SimulatedS3 t;
  t.bucket.faults.error_under_200 = kAlways;
  const auto named = AnyOf(IsUnavailable("HTTP 200 SlowDown"), IsUnavailable("invalid response"));
  for (int i = 0; i < 10; ++i) EXPECT_THAT(t.every_call(), Each(named));
}

TEST(S3Store, FullBucket_IsNamedWithoutARetry) {
  SimulatedS3 t;
  t.bucket.faults.full = true;
  EXPECT_THAT(t.put("k", "x"), IsUnavailable("the store is full"));
  EXPECT_EQ(t.bucket.requests.put, 1u);
}

TEST(S3Store, DeniedAccess_IsNamed) {
  SimulatedS3 t;
  t.bucket.faults.denied = true;
  EXPECT_THAT(t.every_call(), Each(IsUnavailable("permission is denied")));
}

TEST(S3Store, ContentThatDiffersFromItsDigest_IsNotStored) {
  SimulatedS3 t;
  Content content = content_of("x");
  content.sha256[0] ^= 1;
  EXPECT_THAT(outcome(t.run(t.store->put("k", content))), IsUnavailable("other content"));
  EXPECT_TRUE(t.bucket.objects.empty());
}

TEST(S3Store, Outage_IsNamedAndEnds) {
  SimulatedS3 t;
  t.bucket.faults.down = true;
  EXPECT_THAT(t.every_call(), Each(IsUnavailable("the connection was lost")));
  t.bucket.faults.down = false;
  t.server.kill(narad::sim::Machine::Kill::process_exit);
  EXPECT_THAT(t.every_call(), Each(IsUnavailable("unreachable")));
  t.server.boot();
  EXPECT_EQ(t.try_out(), "ok");
}

TEST(S3Store, StoreThatHangs_TimesOutAfterTwoAttempts) {
  SimulatedS3 t;
  t.bucket.faults.slow = kAlways;
  t.bucket.faults.slow_max = std::chrono::hours(1000);
  EXPECT_THAT(t.every_call(), Each(IsUnavailable("timeout")));
  EXPECT_EQ(t.bucket.requests.total(), 5u * 2);
}

TEST(S3Store, LargeTransferOnASlowLink_GetsMoreTime) {
  SimulatedS3 t;
  t.solo.net.link.bytes_per_second = 100'000;
  t.prepare_for_large_objects();
  const std::string bytes = patterned(8u << 20);
  ASSERT_EQ(t.put("k", bytes), "ok");
  EXPECT_TRUE(t.get("k", {0, bytes.size()}) == bytes);
  EXPECT_GT(t.solo.sim.now(), 2 * time_allowed(bytes.size()));
}

TEST(S3Store, WrongOrTruncatedRange_IsNeverReturned) {
  for (const auto fault : {&sim::Faults::wrong_range, &sim::Faults::truncated_body}) {
    SimulatedS3 t;
    t.bucket.objects["k"] = "0123456789";
    t.bucket.faults.*fault = kAlways;
    for (std::uint64_t at = 0; at < 8; ++at) {
      EXPECT_THAT(t.get("k", {at, 3}),
                  AnyOf(IsUnavailable("invalid response"), IsUnavailable("connection was lost")));
    }
  }
}

TEST(S3Store, RightRangeWithStatus200_IsAccepted) {
  SimulatedS3 t;
  t.bucket.objects["k"] = "0123456789";
  t.bucket.ranges_with_200 = true;
  EXPECT_EQ(t.get("k", {2, 3}), "234");
}

TEST(S3Store, CorruptedBody_FailsTheProbe) {
  SimulatedS3 t;
  t.bucket.faults.corrupt_body = kAlways;
  EXPECT_THAT(t.try_out(), IsUnavailable("other bytes than were written"));
  EXPECT_TRUE(t.bucket.objects.empty());
}

TEST(S3Store, PutWhoseAnswerIsLost_FailsButIsStored) {
  SimulatedS3 t;
  t.bucket.faults.lost_answer = kAlways;
  EXPECT_THAT(t.put("k", "x"), IsUnavailable("the connection was lost"));
  EXPECT_EQ(t.list(""), "k=1 ");
}

TEST(S3Store, LatePut_FailsAndIsStoredLater) {
  SimulatedS3 t;
  t.bucket.faults.late_put = kAlways;
  t.bucket.faults.late_max = std::chrono::hours(10);
  EXPECT_THAT(t.put("k", "x"), IsUnavailable("the connection was lost"));
  EXPECT_EQ(t.list(""), "");
  t.solo.sim.run_for(t.bucket.faults.late_max);
  EXPECT_EQ(t.list(""), "k=1 ");
}

TEST(S3Store, RandomFaults_AreMostlyRetriedAndNeverGiveAWrongResult) {
  int calls = 0, failures = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SimulatedS3 t(seed);
    sim::Faults& f = t.bucket.faults;
    f.slow = f.internal_error = f.slow_down = f.error_under_200 = f.lost_answer = f.late_put =
        50'000;
    f.truncated_body = f.wrong_range = f.short_page = 50'000;
    f.slow_max = seconds(20);
    const auto expect = [&](const std::string& got, const std::string& wanted) {
      EXPECT_THAT(got, AnyOf(wanted, IsUnavailable(""))) << seed;
      ++calls;
      failures += got != wanted;
      return got == wanted;
    };
    for (int i = 0; i < 10; ++i) {
      const std::string key = cat(i, "/k"), bytes = patterned(100 + i);
      if (!expect(t.put(key, bytes), "ok")) continue;
      EXPECT_EQ(t.bucket.objects[key], bytes);
      expect(t.get(key, {10, 50}), bytes.substr(10, 50));
      expect(t.size_of(key), cat(bytes.size()));
      expect(t.list(cat(i, '/')), cat(key, '=', bytes.size(), ' '));
    }
  }
  EXPECT_LT(failures, calls / 20);
}

TEST(S3Store, CancellationAtAnyTime_LeavesTheStoreUsable) {
  SimulatedS3 t;
  const std::string bytes = patterned(200'000);
  t.bucket.objects["k"] = bytes;
  t.bucket.faults.slow_down = 100'000;
  int cancelled = 0;
  for (Nanos delay(1); delay < std::chrono::milliseconds(20);
       delay += std::chrono::microseconds(250)) {
    cancelled += !t.run(with_timeout(t.env(), delay, t.store->put("k", content_of(bytes))));
    cancelled += !t.run(with_timeout(t.env(), delay, t.store->get("k", {0, bytes.size()})));
    ASSERT_EQ(t.get("k", {7, 50}), bytes.substr(7, 50));
  }
  EXPECT_GT(cancelled, 20);
}

class CredentialsFile : public ::testing::Test {
 protected:
  CredentialsFile() {
    t.settings.credentials_file = "/credentials";
    t.settings.profile = "narad";
    t.open();
  }
  void write(const std::string& text) {
    ASSERT_TRUE(replace_file(t.disk(), "/credentials", as_bytes(text)));
  }
  void write(const Credentials& c) {
    write(cat("[narad]\naws_access_key_id=", c.access_key_id, "\naws_secret_access_key=",
              c.secret_access_key, "\naws_session_token=", c.session_token));
  }
  SimulatedS3 t;
};

TEST_F(CredentialsFile, MissingFile_IsNamedDespiteStaticKeys) {
  EXPECT_THAT(t.every_call(), Each(IsUnavailable("cannot use the credentials file /credentials")));
  EXPECT_EQ(t.bucket.requests.total(), 0u);
  write(t.bucket.credentials);
  EXPECT_EQ(t.try_out(), "ok");
}

TEST_F(CredentialsFile, ProfileThatAssumesARole_IsRefusedByName) {
  write("[narad]\nrole_arn = arn:aws:iam::1:role/r\naws_access_key_id=A\naws_secret_access_key=b");
  EXPECT_THAT(t.put("k", "x"), IsUnavailable("the profile [narad] has role_arn"));
}

TEST_F(CredentialsFile, RejectedCredentials_AreRereadWithinTheCall) {
  write(t.bucket.credentials);
  ASSERT_EQ(t.put("k", "x"), "ok");
  t.bucket.credentials = {"NEWKEY", "new-secret", "new-token"};
  write(t.bucket.credentials);
  EXPECT_EQ(t.put("k", "x"), "ok");
  EXPECT_EQ(t.bucket.requests.put, 3u);
}

TEST_F(CredentialsFile, ChangedFile_IsUsedAfterASecond) {
  write(t.bucket.credentials);
  ASSERT_EQ(t.put("k", "x"), "ok");
  t.bucket.credentials.session_token = "new-token";
  write(t.bucket.credentials);
  t.solo.sim.run_for(seconds(1));
  EXPECT_EQ(t.put("k", "x"), "ok");
  EXPECT_EQ(t.bucket.requests.put, 2u);
}

TEST_F(CredentialsFile, DamagedFile_IsNamedOnceTheOldCredentialsFail) {
  write(t.bucket.credentials);
  ASSERT_EQ(t.put("k", "x"), "ok");
  write("[nar");
  t.solo.sim.run_for(seconds(2));
  EXPECT_EQ(t.put("k", "x"), "ok");
  t.bucket.credentials.session_token = "new-token";
  EXPECT_THAT(t.put("k", "x"), IsUnavailable("/credentials: line 1 is malformed"));
}

// Probes a simulated S3 over real TLS on loopback, trusting only the CA in `ca_file`.
std::string probe_over_tls(TlsFiles certificate, const std::string& ca_file) {
  RealStore t;
  certificate.ca_file.clear();
  TlsNet server_net(t.env().net, t.env().executor, TlsContext::load(certificate).value());
  auto listener = std::move(server_net.listen(Endpoint{"127.0.0.1", 0}).value());
  sim::Bucket bucket;
  Settings settings = bucket.settings("");
  settings.endpoint = cat("https://127.0.0.1:", listener->local().port);
  sim::Server server(t.env(), bucket, std::move(listener));

  const auto context = TlsContext::trust({s3_target(settings).value().host, ca_file});
  TlsNet net(t.env().net, t.env().executor, context.value());
  Env env = with_net(t.env(), net);
  t.store = std::move(open_store(env, settings).value());
  std::string result = t.try_out();
  t.store.reset();
  t.drive(server.stop());
  return result;
}

TEST(S3Store, Tls_WorksOnlyWithATrustedCertificateForTheHost) {
  narad::testing::CertificateAuthority ca("store"), other("other");
  const TlsFiles right = ca.issue("right", 3600, "IP:127.0.0.1");
  EXPECT_EQ(probe_over_tls(right, ca.ca_file()), "ok");
  EXPECT_THAT(probe_over_tls(right, other.ca_file()), IsUnavailable("TLS handshake failed"));
  EXPECT_THAT(probe_over_tls(ca.issue("wrong", 3600, "DNS:localhost"), ca.ca_file()),
              IsUnavailable("TLS handshake failed"));
}

}  // namespace
}  // namespace narad::objstore
