#include "pkg/json/mend.h"

#include <gtest/gtest.h>

namespace narad::json {
namespace {

TEST(MendedStrings, BrokenCharacters_BecomeQuestionMarks) {
  EXPECT_EQ(with_mended_strings("\"caf\xe9\""), R"("caf?")");
  EXPECT_EQ(with_mended_strings(R"("a\udce9 \ud83d \uD83D\ud83d\ude00 \ud83d")"),
            R"("a? ? ?\ud83d\ude00 ?")");
}

TEST(MendedStrings, OtherText_StaysAsItIs) {
  for (const char* text : {R"("\\udce9 \u00e9 \n \ud7ff \"")", "\"\xc3\xa9\"", "\\", R"(\ud8)", ""})
    EXPECT_EQ(with_mended_strings(text), text);
}

}  // namespace
}  // namespace narad::json
