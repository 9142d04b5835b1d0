#include "pkg/http/content_coding.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"
#include "pkg/http/compress_for_test.h"

namespace narad::http {
namespace {

constexpr Coding kCodings[] = {Coding::gzip, Coding::zstd};

std::string outcome(Coding coding, std::string_view body, std::size_t bytes_max = 1000) {
  const auto plain = decompress(coding, body, bytes_max);
  return plain ? plain.value() : cat("error: ", to_string(plain.error().code()));
}

std::optional<Coding> coding_of(std::initializer_list<std::string_view> values) {
  Headers headers;
  headers.add("Accept-Encoding", "br");
  for (const std::string_view value : values) headers.add("content-encoding", value);
  return content_coding(headers);
}

TEST(ContentCoding, Header_NamesAtMostOneKnownCoding) {
  EXPECT_EQ(coding_of({}), Coding::identity);
  EXPECT_EQ(coding_of({"", "identity"}), Coding::identity);
  EXPECT_EQ(coding_of({"GZip"}), Coding::gzip);
  EXPECT_EQ(coding_of({"x-gzip"}), Coding::gzip);
  EXPECT_EQ(coding_of({"identity , zstd,"}), Coding::zstd);
  EXPECT_EQ(coding_of({"br"}), std::nullopt);
  EXPECT_EQ(coding_of({"gzip, gzip"}), std::nullopt);
  EXPECT_EQ(coding_of({"gzip", "zstd"}), std::nullopt);
}

TEST(Decompress, Limit_IsExact) {
  for (const Coding coding : kCodings) {
    for (const std::size_t bytes : {1, 1024, 1025, 300'000}) {
      const std::string plain(bytes, 'x'), body = compressed(coding, plain);
      EXPECT_TRUE(outcome(coding, body, bytes) == plain) << bytes;
      EXPECT_EQ(outcome(coding, body, bytes - 1), "error: too_large") << bytes;
    }
  }
}

TEST(Decompress, SeveralMembersOrFrames_AreJoinedUnderOneLimit) {
  for (const Coding coding : kCodings) {
    const std::string body =
        compressed(coding, "one ") + compressed(coding, "") + compressed(coding, "two");
    EXPECT_EQ(outcome(coding, body), "one two");
    EXPECT_EQ(outcome(coding, body, 6), "error: too_large");
  }
  const std::string skippable("\x50\x2a\x4d\x18\x02\0\0\0hi", 10);
  EXPECT_EQ(outcome(Coding::zstd, skippable + compressed(Coding::zstd, "one")), "one");
}

TEST(Decompress, TruncatedOrExtendedInput_IsInvalid) {
  for (const Coding coding : kCodings) {
    const std::string body = compressed(coding, "some text, and some text");
    for (std::size_t n = 0; n < body.size(); ++n) {
      EXPECT_EQ(outcome(coding, body.substr(0, n)), "error: invalid_argument") << n;
    }
    EXPECT_EQ(outcome(coding, body + "x"), "error: invalid_argument");
    EXPECT_EQ(outcome(coding, body + "more bytes"), "error: invalid_argument");
  }
}

TEST(Decompress, WrongChecksum_IsInvalid) {
  std::string body = compressed(Coding::gzip, "text");
  body[body.size() - 8] ^= 1;
  EXPECT_EQ(outcome(Coding::gzip, body), "error: invalid_argument");
}

TEST(Decompress, ZstdFrameThatDeclaresAHugeWindow_NeedsNone) {
  // A window of 1 GiB, no content size, and one raw block.
  const std::string body("\x28\xb5\x2f\xfd\x00\xa0\x11\x00\x00hi", 11);
  EXPECT_EQ(outcome(Coding::zstd, body), "hi");
}

}  // namespace
}  // namespace narad::http
