#include "pkg/env/log.h"

#include <gtest/gtest.h>

#include <limits>

namespace narad {
namespace {

// Returns the field's value, in quotes unless it is a number.
std::string written(const LogField& field) {
  return field.is_number ? field.value : '"' + field.value + '"';
}

TEST(LogField, Numbers_KeepTheirSignAndRange) {
  EXPECT_EQ(written({"k", std::int8_t{-1}}), "-1");
  EXPECT_EQ(written({"k", std::numeric_limits<std::uint64_t>::max()}), "18446744073709551615");
  EXPECT_EQ(written({"k", UnixMillis(-5)}), "-5");
  EXPECT_EQ(written({"k", 0.5F}), "0.500000");
  EXPECT_EQ(written({"k", true}), "true");
}

TEST(LogField, TextsAndErrors_AreNotNumbers) {
  EXPECT_EQ(written({"k", "1"}), "\"1\"");
  EXPECT_EQ(written({"k", bad_input("odd")}), "\"odd\"");
}

}  // namespace
}  // namespace narad
