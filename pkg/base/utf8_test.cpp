#include "pkg/base/utf8.h"

#include <gtest/gtest.h>

namespace narad {
namespace {

TEST(Utf8, CodePointsOtherThanSurrogates_AreEncodedAsOneCharacter) {
  for (char32_t code_point = 0; code_point <= 0x10ffff; code_point += 0x3f) {
    std::string text;
    append_utf8(text, code_point);
    const bool is_surrogate = code_point >= 0xd800 && code_point < 0xe000;
    ASSERT_EQ(first_character_size(text + "a"), is_surrogate ? 0 : text.size());
    ASSERT_EQ(count_characters(text), 1U);
  }
}

TEST(Utf8, MalformedCharacter_EndsThePrefixWhereverItIs) {
  for (const char* bad : {"\x80", "\xc0\x80", "\xe0\x80\x80", "\xe2\x82", "\xf4\x90\x80\x80"}) {
    for (std::string good = "\u20ac"; good.size() < 24; good += 'a') {
      EXPECT_EQ(utf8_prefix_size(good + bad), good.size());
      EXPECT_EQ(utf8_prefix_size(good + bad + good), good.size());
    }
  }
}

TEST(Utf8, Surrogates_AreJoinedOnlyInTheirOrder) {
  EXPECT_TRUE(join_surrogates(0xd83d, 0xde00) == U'\U0001F600');
  EXPECT_FALSE(join_surrogates(0xde00, 0xd83d));
  EXPECT_FALSE(join_surrogates(0xd83d, u'a'));
}

}  // namespace
}  // namespace narad
