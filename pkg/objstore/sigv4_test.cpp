// The expected signatures are the examples that AWS publishes in the S3 API reference.
#include "pkg/objstore/sigv4.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/objstore/s3_request.h"

namespace narad::objstore {
namespace {

const Credentials kExampleKeys{"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
                               ""};
constexpr UnixMillis kExampleTime(1'369'353'600'000);

std::string example_authorization(const S3Call& call) {
  S3Target target;
  target.authority = "examplebucket.s3.amazonaws.com";
  target.region = "us-east-1";
  return std::string(
      *signed_request(call, target, kExampleKeys, kExampleTime).headers.get("Authorization"));
}

TEST(Sigv4, GetObject_MatchesThePublishedExample) {
  EXPECT_EQ(example_authorization({.key = "test.txt", .range = ByteRange{0, 10}}),
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
            "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
            "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
}

TEST(Sigv4, ListObjects_MatchesThePublishedExample) {
  EXPECT_THAT(
      example_authorization({.query = {{"prefix", "J"}, {"max-keys", "2"}}}),
      ::testing::EndsWith("=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"));
}

TEST(Sigv4, ParameterWithoutAValue_MatchesThePublishedExample) {
  EXPECT_THAT(
      example_authorization({.query = {{"lifecycle", ""}}}),
      ::testing::EndsWith("=fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"));
}

TEST(Sigv4, PutObject_MatchesThePublishedExample) {
  const sigv4::Scope scope{sigv4::format_timestamp(kExampleTime), "us-east-1", "s3"};
  const std::string hash = to_hex(sha256(as_bytes("Welcome to Amazon S3.")));
  const sigv4::Request request{"PUT",
                               sigv4::encode_path("/test$file.text"),
                               {},
                               {{"Host", "examplebucket.s3.amazonaws.com"},
                                {"Date", "Fri, 24 May 2013 00:00:00 GMT"},
                                {"x-amz-date", scope.timestamp},
                                {"x-amz-storage-class", "REDUCED_REDUNDANCY"},
                                {"x-amz-content-sha256", hash}},
                               hash};
  const Sha256 key = sigv4::signing_key(kExampleKeys.secret_access_key, scope);
  EXPECT_EQ(to_hex(sigv4::signature(request, scope, key)),
            "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd");
}

TEST(Sigv4, CanonicalRequest_SortsJoinsAndTrims) {
  const sigv4::Request request{"POST",
                               "/",
                               {{"a-b", "1"}, {"a", "z"}, {"a", "x y/"}},
                               {{"X-B", "  one \t two "}, {"Host", "h"}, {"x-b", "three"}},
                               "hash"};
  EXPECT_EQ(sigv4::canonical_request(request),
            "POST\n/\na=x%20y%2F&a=z&a-b=1\nhost:h\nx-b:one two,three\n\nhost;x-b\nhash");
}

TEST(Sha256, Hex_HasOneSpelling) {
  const std::string hex = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
  EXPECT_EQ(to_hex(sha256(as_bytes("abc"))), hex);
  EXPECT_EQ(parse_sha256(hex), sha256(as_bytes("abc")));
  for (const std::string& bad :
       {hex.substr(1), hex + "0", "B" + hex.substr(1), "g" + hex.substr(1)}) {
    EXPECT_FALSE(parse_sha256(bad)) << bad;
  }
}

}  // namespace
}  // namespace narad::objstore
