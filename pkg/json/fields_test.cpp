#include "pkg/json/fields.h"

#include <gtest/gtest.h>

namespace narad::json {
namespace {

constexpr Dialect kLenientFields{.skips_null = true,
                                 .int64_only = true,
                                 .code = Errc::data_loss,
                                 .prefix = "bad: ",
                                 .wrong_kind = "{name} is {found}",
                                 .not_integer = "{name} is {value}"};

Document document_of(std::string text) { return Document::parse(std::move(text), 8).value(); }

// Reads the field "a" into `out`, and returns the error text.
template <class T, class... Limit>
std::string read_a(const Dialect& dialect, std::string text, T&& out, Limit... limit) {
  const Document document = document_of(std::move(text));
  return Fields(document.root(), dialect).field("a", out, limit...).problem();
}

TEST(Fields, RequiredField_MustBePresentUnderItsExactNameAndNotNull) {
  EXPECT_EQ(read_a(kRequiredFields, R"({"A":true})", false), R"(field "a" is missing)");
  EXPECT_EQ(read_a(kRequiredFields, R"({"a":null})", false), R"(field "a" is not a boolean)");
  EXPECT_EQ(read_a(kRequiredFields, "null", false), "a JSON object was expected");
}

TEST(Fields, RepeatedAndUnknownFields_AreIgnored) {
  const Document document = document_of(R"({"a":"x","b":0,"a":18446744073709551615})");
  Offset a;
  EXPECT_TRUE(Fields(document.root()).field("a", a).finish());
  EXPECT_EQ(a, Offset(UINT64_MAX));
}

TEST(Fields, ValueBeyondItsLimit_IsRefusedAndNotStored) {
  std::uint64_t n = 7;
  EXPECT_EQ(read_a(kRequiredFields, R"({"a":10})", n, 9U), R"(field "a" is too large)");
  EXPECT_EQ(read_a(kRequiredFields, R"({"a":-1})", n), R"(field "a" is not a whole number)");
  EXPECT_EQ(read_a(kRequiredFields, R"({"a":1.0})", n), R"(field "a" is not a whole number)");
  EXPECT_EQ(n, 7U);
  EXPECT_EQ(read_a(kRequiredFields, R"({"a":9})", n, 9U), "");
  std::string text;
  EXPECT_EQ(read_a(kRequiredFields, R"({"a":"abc"})", text, 2U), R"(field "a" is too long)");
  EXPECT_EQ(text, "");
  EXPECT_EQ(read_a(kRequiredFields, R"({"a":"ab"})", text, 2U), "");
}

TEST(Fields, Id_IsExactly16HexDigits) {
  const Document document =
      document_of(R"({"good":"00000000000000fF","short":"ff","long":"00000000000000000"})");
  std::uint64_t id = 0;
  EXPECT_TRUE(Fields(document.root()).id("good", id).ok());
  EXPECT_EQ(Fields(document.root()).id("short", id).problem(),
            R"(field "short" is not 16 hex digits)");
  EXPECT_EQ(Fields(document.root()).id("long", id).problem(), R"(field "long" is too long)");
  EXPECT_EQ(id, 255U);
}

TEST(Fields, AfterAnError_NothingIsReadAndTheErrorStays) {
  const Document document = document_of(R"({"b":true})");
  bool flag = false;
  Fields f(document.root());
  f.field("a", flag).field("b", flag).fail("another");
  EXPECT_FALSE(flag);
  EXPECT_FALSE(f.has("b"));
  EXPECT_EQ(f.problem(), R"(field "a" is missing)");
}

TEST(Fields, ArrayOfObjects_StopsAtItsLimitOrFirstError) {
  const Document document = document_of(R"({"a":[{"n":1},{},{"n":3}]})");
  std::vector<int> seen;
  const auto item = [&](Fields& f) { f.field("n", seen.emplace_back()); };
  EXPECT_EQ(Fields(document.root()).objects("a", 2, item).problem(),
            R"(field "a" has too many elements)");
  EXPECT_EQ(Fields(document.root()).objects("a", 3, item).problem(),
            R"(field "a" field "n" is missing)");
  EXPECT_EQ(seen, (std::vector{1, 0}));
}

TEST(Fields, EmptyErrorText_MakesTheCaseLegal) {
  std::uint32_t n = 7;
  EXPECT_EQ(read_a(kLenientFields, "{}", n), "");
  EXPECT_EQ(read_a(kLenientFields, R"({"a":null})", n), "");
  EXPECT_EQ(n, 7U);
  EXPECT_EQ(read_a(kLenientFields, R"({"a":-1})", n), "");
  EXPECT_EQ(n, UINT32_MAX);
}

TEST(Fields, Error_HasTheCodeAndWordsOfTheDialect) {
  EXPECT_EQ(read_a(kLenientFields, R"({"a":[]})", false), "bad: a is an array");
  EXPECT_EQ(read_a(kLenientFields, R"({"a":9223372036854775808})", Offset()),
            "bad: a is 9223372036854775808");
  const Document document = document_of("{}");
  EXPECT_EQ(Fields(document.root(), kLenientFields).fail("x").finish().error().code(),
            Errc::data_loss);
}

TEST(Fields, UnknownField_IsFoundAfterAnErrorAndQuotedVerbatim) {
  static constexpr Dialect kStrict{.refuses_unknown = true};
  const Document document = document_of(R"({"a":null,"a":1,"{name}":2})");
  Fields failed(document.root(), kStrict);
  EXPECT_TRUE(failed.fail("earlier").present("a"));
  EXPECT_EQ(failed.first_unknown(), "{name}");
  int a = 0;
  EXPECT_EQ(Fields(document.root(), kStrict).field("a", a).finish().error().text(),
            R"(unknown field "{name}")");
}

TEST(Fields, Get_ReturnsOnlyAValueOfThatType) {
  const Document document = document_of(R"({"s":"x","b":false,"n":-1,"big":4294967296})");
  const Value root = document.root();
  EXPECT_EQ(get<std::string_view>(root, "s"), "x");
  EXPECT_EQ(get<bool>(root, "b"), false);
  EXPECT_EQ(get<std::int64_t>(root, "n"), -1);
  EXPECT_EQ(get<std::uint64_t>(root, "big"), 4294967296U);
  EXPECT_FALSE(get<std::uint32_t>(root, "big"));
  EXPECT_FALSE(get<std::uint64_t>(root, "n"));
  EXPECT_FALSE(get<bool>(root, "s"));
  EXPECT_FALSE(get<bool>(root, "absent"));
  EXPECT_FALSE(get<bool>(*root.find("s"), "b"));
}

}  // namespace
}  // namespace narad::json
