#include "pkg/base/mend.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"

namespace narad {
namespace {

TEST(Mended, InvalidBytes_AreReplacedAndValidCharactersStay) {
  EXPECT_EQ(mended("caf\xe9 M\xc3\xbcller \xf0\x9f\x98", 100), "caf? M\xc3\xbcller ???");
}

TEST(Mended, LongText_KeepsItsBeginningAndItsEnd) {
  EXPECT_EQ(mended("first" + std::string(1000, 'x') + "last!", 17), "first [...] last!");
}

TEST(Mended, CutInsideACharacter_DropsThatCharacter) {
  std::string text;
  for (int i = 0; i < 50; ++i) text += "\xf0\x9f\x98\x80";
  for (std::size_t limit = 8; limit < 40; ++limit) {
    const std::string cut = mended(text, limit);
    EXPECT_TRUE(is_utf8(cut) && cut.size() <= limit && cut.find('?') == cut.npos) << limit;
  }
}

}  // namespace
}  // namespace narad
