#include "cmd/narad/messages/line_splitter.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"

namespace narad::cli {
namespace {

constexpr std::size_t kLineBytesMax = 5;

// Feeds `input` in pieces, and returns "NUMBER=TEXT|" for each line, followed by any error.
std::string split_in_pieces(std::string_view input, std::size_t piece) {
  LineSplitter splitter(kLineBytesMax);
  std::string out;
  for (;;) {
    const auto line = splitter.next();
    if (!line) return out + line.error().text();
    if (line.value()) {
      out += cat(line.value()->number, '=', line.value()->text, '|');
      continue;
    }
    if (splitter.finished()) return out;
    if (input.empty()) splitter.finish();
    splitter.feed(input.substr(0, piece));
    input.remove_prefix(std::min(piece, input.size()));
  }
}

// Also checks that the size of the pieces makes no difference.
std::string split(std::string_view input) {
  const std::string whole = split_in_pieces(input, input.size());
  for (std::size_t piece = 1; piece < input.size(); ++piece) {
    EXPECT_EQ(split_in_pieces(input, piece), whole) << "pieces of " << piece;
  }
  return whole;
}

TEST(LineSplitter, LineEndsAndEmptyLines_AreDroppedButCounted) {
  EXPECT_EQ(split(""), "");
  EXPECT_EQ(split("a\nb\r\n\r\n\n c \nd\re\nlast"), "1=a|2=b|5= c |6=d\re|7=last|");
  EXPECT_EQ(split(std::string("\0\xff\n", 3)), std::string("1=\0\xff|", 5));
}

TEST(LineSplitter, ByteOrderMark_IsDroppedOnlyAtTheStart) {
  EXPECT_EQ(split("\xef\xbb\xbfvwxyz\n\xef\xbb\xbfz\n"), "1=vwxyz|2=\xef\xbb\xbfz|");
  EXPECT_EQ(split("\xef\xbb\xbf\r\nz"), "2=z|");
}

TEST(LineSplitter, Utf16AndCrLineEnds_AreRefusedBeforeAnyLine) {
  EXPECT_TRUE(split("a\rb\r").starts_with("the input's lines end with CR alone"));
  EXPECT_TRUE(split(std::string("\xff\xfez\0\n\0", 6)).starts_with("the input is UTF-16"));
}

TEST(LineSplitter, LongLine_FailsAfterTheLinesBeforeIt) {
  EXPECT_EQ(split("12345\r\n\n123456\nz\n"),
            "1=12345|line 3 is longer than 5 bytes, the limit for a message");
  LineSplitter endless(kLineBytesMax);
  endless.feed("123456");
  EXPECT_FALSE(endless.next());
}

}  // namespace
}  // namespace narad::cli
