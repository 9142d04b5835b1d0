#include "cmd/narad-bench/row_command.h"

#include <gtest/gtest.h>

namespace narad::e2e {
namespace {

class RowCommandTest : public testing::Test {
 protected:
  // Returns the exit code.
  int run_with(std::vector<std::string> words) {
    command.option("--size", sizes);
    command.program_option("--binary", binary);
    std::vector<char*> argv{nullptr};
    for (std::string& word : words) argv.push_back(word.data());
    return command.run(static_cast<int>(argv.size()), argv.data(), [this] { ran = true; });
  }

  std::string refusal_of(const std::vector<std::string>& words) {
    testing::internal::CaptureStderr();
    EXPECT_EQ(run_with(words), 2);
    EXPECT_FALSE(ran);
    return testing::internal::GetCapturedStderr();
  }

  RowCommand command{"usage\n", {"idle", "join"}};
  std::vector<std::size_t> sizes;
  std::string binary;
  bool ran = false;
};

TEST_F(RowCommandTest, OptionsAndRows_AreRead) {
  EXPECT_EQ(run_with({"--size", "3", "join", "--size", "4", "--binary", "/bin/sh"}), 0);
  EXPECT_TRUE(ran);
  EXPECT_EQ(sizes, (std::vector<std::size_t>{3, 4}));
  EXPECT_EQ(binary, "/bin/sh");
  EXPECT_TRUE(command.selects("join"));
  EXPECT_FALSE(command.selects("idle"));
}

TEST_F(RowCommandTest, Help_RunsNothing) {
  EXPECT_EQ(run_with({"--help"}), 0);
  EXPECT_FALSE(ran);
}

TEST_F(RowCommandTest, BadArgument_IsNamed) {
  EXPECT_EQ(refusal_of({"bogus"}), "there is no row \"bogus\"\nusage\n");
  EXPECT_EQ(refusal_of({"--only", "idle"}), "there is no option \"--only\"\nusage\n");
  EXPECT_EQ(refusal_of({"--size"}), "--size needs a value\nusage\n");
  EXPECT_EQ(refusal_of({"--size", "0"}), "--size needs a whole number above 0, not \"0\"\nusage\n");
  EXPECT_EQ(refusal_of({"--binary", "/"}), "--binary needs an executable file, not \"/\"\nusage\n");
}

}  // namespace
}  // namespace narad::e2e
