#include "cmd/flags/flags.h"

#include <gmock/gmock.h>

namespace narad {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ParsedFlags : public ::testing::Test {
 protected:
  std::optional<int> parse(std::vector<const char*> words) {
    Flags flags("program", "Does things.");
    flags.numbers("--size", sizes, "");
    flags.number("--seed", seed, "");
    flags.fraction("--seconds", seconds, "", 0.1, 10);
    flags.program("--binary", binary, "");
    flags.choices("row", rows, "", {"idle", "join"});
    words.insert(words.begin(), "program");
    return flags.parse(static_cast<int>(words.size()), words.data());
  }

  std::string refusal_of(const std::vector<const char*>& words) {
    ::testing::internal::CaptureStderr();
    EXPECT_EQ(parse(words), 2);
    return ::testing::internal::GetCapturedStderr();
  }

  std::vector<std::uint64_t> sizes;
  std::optional<std::uint64_t> seed;
  double seconds = 2;
  std::string binary;
  std::vector<std::string> rows;
};

TEST_F(ParsedFlags, OptionsAndOperands_AreRead) {
  EXPECT_EQ(parse({"--size", "3", "join", "--size=010", "--binary", "/bin/sh", "--seed", "0"}),
            std::nullopt);
  EXPECT_THAT(sizes, ElementsAre(3, 10));
  EXPECT_THAT(rows, ElementsAre("join"));
  EXPECT_EQ(binary, "/bin/sh");
  EXPECT_EQ(seed, 0u);
  EXPECT_EQ(seconds, 2);
}

TEST_F(ParsedFlags, Help_EndsTheProgramWithoutAnError) { EXPECT_EQ(parse({"--help"}), 0); }

TEST_F(ParsedFlags, BadArgument_IsNamed) {
  EXPECT_THAT(refusal_of({"bogus"}), HasSubstr("bogus not in {idle,join}"));
  EXPECT_THAT(refusal_of({"--only"}), HasSubstr("--only"));
  EXPECT_THAT(refusal_of({"--size"}), HasSubstr("--size"));
  EXPECT_THAT(refusal_of({"--size", "0"}), HasSubstr("\"0\" is not a whole number of at least 1"));
  EXPECT_THAT(refusal_of({"--seed", "-1"}), HasSubstr("\"-1\" is not a whole number"));
  EXPECT_THAT(refusal_of({"--seconds", "nan"}), HasSubstr("is not a number from 0.1 to 10"));
  EXPECT_THAT(refusal_of({"--binary", "/"}), HasSubstr("\"/\" is not an executable file"));
}

}  // namespace
}  // namespace narad
