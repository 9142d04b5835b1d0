#include "internal/frontend/sqs/signature.h"

#include <gtest/gtest.h>

#include "internal/frontend/sqs/sqs_for_test.h"
#include "pkg/base/text.h"

namespace narad::sqs {
namespace {

constexpr UnixMillis kSignedAt{1'769'903'999'000};

// A request that botocore has signed with the secret "secret".
struct BotocoreRequest {
  std::string target = "/a%20b/?x=1%202&a=";
  std::string body = R"({"QueueName":"q"})";
  std::string secret = "secret";
  TextMap headers{{"Host", "queue.example:9324"},
                  {"User-Agent", "not signed"},
                  {"Content-Type", "application/x-amz-json-1.0"},
                  {"X-Amz-Target", "AmazonSQS.GetQueueUrl"},
                  {"X-Amz-Date", "20260131T235959Z"},
                  {"Authorization",
                   "AWS4-HMAC-SHA256 Credential=NKIAEXAMPLE/20260131/eu-west-1/sqs/aws4_request, "
                   "SignedHeaders=content-type;host;x-amz-date;x-amz-target, "
                   "Signature=4a1e7f2aaaf9f74e17073c823749431613eb1411fe32d5ba10a127f8372864b7"}};

  BotocoreRequest& with(const std::string& header, std::string_view from, std::string_view to) {
    std::string& value = headers[header];
    value.replace(value.find(from), from.size(), to);
    return *this;
  }

  Result<void> verify(UnixMillis now = kSignedAt) const {
    http::Request request;
    request.method = http::Method::post;
    request.target = target;
    for (const auto& [name, value] : headers) request.headers.add(name, value);
    NARAD_TRY(const Signature signature, read_signature(request));
    NARAD_TRY(check_signature_time(signature, now));
    return verify_signature(request, signature, objstore::sha256(as_bytes(body)),
                            objstore::sigv4::signing_key(secret, signature.scope));
  }
};

TEST(SqsSignature, OfAnSdk_IsAccepted) {
  EXPECT_EQ(code_of(BotocoreRequest().verify()), "ok");
  EXPECT_EQ(code_of(BotocoreRequest().with("User-Agent", "not", "never").verify()), "ok");
  EXPECT_EQ(code_of(BotocoreRequest().with("Authorization", ", Sig", ",Sig").verify()), "ok");
}

TEST(SqsSignature, AnyChangeOfWhatItCovers_IsRefused) {
  const BotocoreRequest changed[] = {
      {.target = "/a%20b/?x=1%203&a="},
      {.target = "/other/?x=1%202&a="},
      {.body = R"({"QueueName":"r"})"},
      {.secret = "Secret"},
      BotocoreRequest().with("Host", "9324", "9325"),
      BotocoreRequest().with("X-Amz-Target", "GetQueueUrl", "DeleteQueue"),
      BotocoreRequest().with("X-Amz-Date", "5959Z", "5958Z"),
      BotocoreRequest().with("Authorization", "eu-west-1", "eu-west-2"),
      BotocoreRequest().with("Authorization", "/sqs/", "/s3/"),
      BotocoreRequest().with("Authorization", "/20260131/", "/20260130/"),
      BotocoreRequest().with("Authorization", "64b7", "64b8"),
      BotocoreRequest().with("Authorization", "content-type;", "")};
  for (const BotocoreRequest& request : changed) {
    EXPECT_EQ(code_of(request.verify()), "SignatureDoesNotMatch") << &request - changed;
  }
}

TEST(SqsSignature, HashInAHeader_DoesNotStandForTheBody) {
  BotocoreRequest request;
  request.headers["x-amz-content-sha256"] =
      objstore::to_hex(objstore::sha256(as_bytes(request.body)));
  request.body = "{}";
  EXPECT_EQ(code_of(request.verify()), "SignatureDoesNotMatch");
}

TEST(SqsSignature, IsValidForFifteenMinutesInBothDirections) {
  for (const int sign : {1, -1}) {
    EXPECT_EQ(code_of(BotocoreRequest().verify(kSignedAt.plus(sign * 900'000))), "ok");
    EXPECT_EQ(code_of(BotocoreRequest().verify(kSignedAt.plus(sign * 900'001))),
              "SignatureDoesNotMatch");
  }
}

TEST(SqsSignature, InTheUrl_LastsAsLongAsItSays) {
  const std::string url =
      "/?Action=ListQueues&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=NKIAEXAMPLE%2F2026"
      "0131%2Feu-west-1%2Fsqs%2Faws4_request&X-Amz-Date=20260131T235959Z&X-Amz-Expires=3600&X-A"
      "mz-SignedHeaders=host&X-Amz-Signature=733816dc3f8f7643de1b1ca821bd7dd1441fb5d765d07f14c2"
      "c5538d4ce5d1d1";
  const auto verify = [](std::string target, std::int64_t after_ms) {
    const BotocoreRequest request{std::move(target), "", "secret", {{"Host", "queue.example"}}};
    return std::string(code_of(request.verify(kSignedAt.plus(after_ms))));
  };
  const auto changed = [&url](std::string_view from, std::string_view to) {
    return std::string(url).replace(url.find(from), from.size(), to);
  };
  EXPECT_EQ(verify(url, 3'600'000), "ok");
  EXPECT_EQ(verify(url, 3'600'001), "SignatureDoesNotMatch");
  EXPECT_EQ(verify(url, -900'001), "SignatureDoesNotMatch");
  EXPECT_EQ(verify(url + "&QueueNamePrefix=a", 0), "SignatureDoesNotMatch");
  EXPECT_EQ(verify(changed("=3600", "=7200"), 0), "SignatureDoesNotMatch");
  EXPECT_EQ(verify(changed("=3600", "=604801"), 0), "IncompleteSignature");
  EXPECT_EQ(verify(changed("SHA256", "SHA1"), 0), "IncompleteSignature");
}

TEST(SqsSignature, MalformedOrCoveringTooLittle_IsIncomplete) {
  const BotocoreRequest malformed[] = {
      BotocoreRequest().with("Authorization", "AWS4-HMAC-SHA256", "Basic"),
      BotocoreRequest().with("Authorization", "host;", ""),
      BotocoreRequest().with("Authorization", "x-amz-date;", ""),
      BotocoreRequest().with("Authorization", ";x-amz-target", ""),
      BotocoreRequest().with("Authorization", "host;", cat("host", std::string(64, ';'))),
      BotocoreRequest().with("Authorization", "/aws4_request", ""),
      BotocoreRequest().with("Authorization", "64b7", ""),
      BotocoreRequest().with("X-Amz-Date", "0131", "0231"),
      BotocoreRequest().with("X-Amz-Date", "Z", "")};
  for (const BotocoreRequest& request : malformed) {
    EXPECT_EQ(code_of(request.verify()), "IncompleteSignature") << &request - malformed;
  }
  EXPECT_EQ(code_of(read_signature({})), "MissingAuthenticationToken");
}

}  // namespace
}  // namespace narad::sqs
