#include "pkg/base/result.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace narad {
namespace {

Result<int> half(int n) {
  if (n % 2 != 0) return bad_input("odd");
  return n / 2;
}

Result<int> quarter(int n) {
  NARAD_TRY(const int h, half(n));
  return half(h);
}

TEST(Result, Try_PassesTheErrorUp) {
  EXPECT_EQ(quarter(8).value(), 2);
  EXPECT_EQ(quarter(6).error().code(), Errc::invalid_argument);
  EXPECT_EQ(quarter(5).error().text(), "odd");
}

TEST(Result, TryWithoutATarget_EvaluatesOnceAndStopsAtTheError) {
  int calls = 0;
  const auto check = [&](int n) -> Result<> {
    NARAD_TRY(half(n + calls++));
    calls += 10;
    return ok();
  };
  EXPECT_FALSE(check(1));
  EXPECT_EQ(calls, 1);
  EXPECT_TRUE(check(1));
  EXPECT_EQ(calls, 12);
}

TEST(Result, TryOfAVariable_LeavesItsValue) {
  Result<std::string> kept = std::string(100, 'a');
  const auto length = [&]() -> Result<std::size_t> {
    std::string text;
    NARAD_TRY(text, kept);
    return text.size();
  };
  EXPECT_EQ(length().value(), 100u);
  EXPECT_EQ(kept.value().size(), 100u);
}

TEST(Result, ValueThatCannotBeCopied_IsMoved) {
  using Pointer = std::unique_ptr<int>;
  static_assert(!std::is_copy_constructible_v<Result<Pointer>>);
  const auto pass = [](Result<Pointer> given) -> Result<Pointer> {
    NARAD_TRY(Pointer taken, std::move(given));
    return taken;
  };
  EXPECT_EQ(*pass(std::make_unique<int>(7)).value(), 7);
}

TEST(Result, FalseOrEmptyValue_IsASuccess) {
  Result<bool> no = false;
  const Result<bool> copy = no;
  EXPECT_FALSE(copy.value());
  const Result<std::optional<int>> none = std::nullopt;
  EXPECT_EQ(none.value(), std::nullopt);
}

TEST(Result, CopiesAndAssignments_DestroyEachValueOnce) {
  const auto value = std::make_shared<int>(1);
  {
    Result<std::shared_ptr<int>> a = value;
    Result<std::shared_ptr<int>> b = bad_input("none");
    b = a;
    EXPECT_EQ(value.use_count(), 3);
    a = bad_input("gone");
    EXPECT_EQ(value.use_count(), 2);
    EXPECT_EQ(a.error().text(), "gone");
    b = b.value();
    EXPECT_EQ(b.value(), value);
    EXPECT_EQ(value.use_count(), 2);
  }
  EXPECT_EQ(value.use_count(), 1);
}

TEST(Result, AssignedItsOwnError_KeepsIt) {
  Result<> failed = bad_input("odd");
  failed = failed.error();
  EXPECT_EQ(failed.error().text(), "odd");
}

TEST(Result, ObserversOfEarlierReleases_AreStillOffered) {
  EXPECT_EQ(half(4).assume_value(), 2);
  const Result<int> failed = half(3);
  EXPECT_TRUE(failed.has_error() && failed.has_failure());
  EXPECT_EQ(failed.assume_error().text(), "odd");
  EXPECT_EQ(Result<>(failed.as_failure()).error().text(), "odd");
}

TEST(ResultDeathTest, ValueOfAnError_PrintsTheErrorAndAborts) {
  EXPECT_DEATH(half(3).value(), "the result has a value.*odd");
}

TEST(ResultDeathTest, ErrorOfAValue_Aborts) {
  EXPECT_DEATH(half(4).error().code(), "the result has an error");
}

TEST(Result, OtherResultOrOk_IsConverted) {
  EXPECT_EQ(Result<std::string>(Result<const char*>("a")).value(), "a");
  EXPECT_EQ(Result<long>(Result<int>(bad_input("no"))).error().text(), "no");
  EXPECT_EQ(Result<int>(Result<>(ok())).value(), 0);
  const Result<std::string> empty = ok();
  EXPECT_EQ(empty.value(), "");
}

TEST(ErrorReason, ErrorIsPassedOn_KeepsItsReasonsAndErrno) {
  constexpr ErrorReason kFirst{"first"}, kSecond{"second"};
  const Error plain(Errc::internal, "a", EIO);
  const Error passed =
      plain.with_reason(kFirst, 7).with_code(Errc::busy).with_text("b").with_context("c");
  EXPECT_EQ(passed.code(), Errc::busy);
  EXPECT_EQ(passed.text(), "c: b");
  EXPECT_EQ(passed.os_errno(), EIO);
  EXPECT_EQ(passed.number_of(kFirst), 7u);
  EXPECT_FALSE(passed.has(kSecond));
  EXPECT_TRUE(passed.with_reason(kSecond).has(kFirst));
  EXPECT_FALSE(plain.has(kFirst));
}

}  // namespace
}  // namespace narad
