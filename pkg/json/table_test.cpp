#include "pkg/json/table.h"

#include <gtest/gtest.h>

#include "pkg/base/text.h"

namespace narad::json {
namespace {

enum class Colour : std::uint8_t { red, green };
std::string_view to_string(Colour colour) { return colour == Colour::red ? "red" : "green"; }

struct Part {
  PartitionId partition{0};
  std::string name;
  friend bool operator==(const Part&, const Part&) = default;
};

struct Whole {
  Incarnation id{0};
  Colour colour = Colour::red;
  std::int64_t time = 0;
  std::uint32_t copies = 1;
  bool paused = false;
  std::optional<Offset> end;
  std::vector<std::string> tags;
  std::vector<std::optional<std::uint64_t>> sums;
  std::string bytes;
  std::vector<Part> parts;
  std::optional<Part> spare;
  friend bool operator==(const Whole&, const Whole&) = default;
};

void describe_part(Part& m, Table& t) {
  t("partition", m.partition);
  t("name", m.name, 3);
  t.check(!m.name.empty(), "name", "is empty");
}

void describe_whole(Whole& m, Table& t) {
  t.hex("id", m.id);
  t.choice("colour", m.colour, std::array{Colour::red, Colour::green});
  t("time", m.time);
  t.unless("copies", m.copies, 1);
  t.optional("paused", m.paused);
  t("end", m.end);
  t.list("tags", m.tags, 2);
  t.hex_list("sums", m.sums, 2);
  if (t.has("bytes", !m.bytes.empty())) t.base64("bytes", m.bytes, 2);
  t.optional_objects("parts", m.parts, describe_part);
  t.optional_object("spare", m.spare, describe_part);
}

constexpr std::string_view kLeastText =
    R"({"id":"0000000000000000","colour":"red","time":0,"tags":[],"sums":[]})";
constexpr std::string_view kFullText =
    R"({"id":"00000000000000ff","colour":"green","time":-1,"copies":0,"paused":true,"end":0,)"
    R"("tags":["a","b"],"sums":[null,"0000000000000001"],"bytes":"AP8=",)"
    R"("parts":[{"partition":1,"name":"x"},{"partition":2,"name":"y"}],)"
    R"("spare":{"partition":3,"name":"z"}})";
constexpr Format kLimited{.what = "it", .bytes_max = 400, .text_bytes_max = 6, .number_max = 99};

// Returns the problem of the full text with `from` replaced by `to`.
std::string problem_with(std::string_view from, std::string_view to, bool strict = false) {
  std::string text(kFullText);
  text.replace(text.find(from), from.size(), to);
  Format format = kLimited;
  format.strict = strict;
  const Result<Whole> read = decode<Whole>(format, text, describe_whole);
  return read ? "" : read.error().text().substr(sizeof("it cannot be read:"));
}

TEST(JsonTable, UsualValues_AreLeftOutAndRestored) {
  EXPECT_EQ(encode(Whole{}, describe_whole), kLeastText);
  EXPECT_EQ(decode<Whole>({}, kLeastText, describe_whole).value(), Whole{});
}

TEST(JsonTable, EveryKindOfField_SurvivesARoundTrip) {
  const Whole whole{Incarnation(255),
                    Colour::green,
                    -1,
                    0,
                    true,
                    Offset(0),
                    {"a", "b"},
                    {std::nullopt, 1},
                    std::string("\0\xff", 2),
                    {{PartitionId(1), "x"}, {PartitionId(2), "y"}},
                    Part{PartitionId(3), "z"}};
  EXPECT_EQ(encode(whole, describe_whole), kFullText);
  EXPECT_EQ(decode<Whole>(kLimited, kFullText, describe_whole).value(), whole);
}

TEST(JsonTable, WrongValue_IsNamedByItsPath) {
  EXPECT_EQ(problem_with(R"("time":-1,)", ""), "time is missing");
  EXPECT_EQ(problem_with("-1", "null"), "time is missing");
  EXPECT_EQ(problem_with("-1", "1.5"), "time must be an integer");
  EXPECT_EQ(problem_with("true", "1"), "paused must be true or false");
  EXPECT_EQ(problem_with(R"("copies":0)", R"("copies":-1)"),
            "copies must be a non-negative integer");
  EXPECT_EQ(problem_with("00ff", "ff"), "id must be 16 hex digits");
  EXPECT_EQ(problem_with("null", "7"), "sums[0] must be a string");
  EXPECT_EQ(problem_with("green", "blue"), R"(colour has the unknown value "blue")");
  EXPECT_EQ(problem_with(R"("b")", "2"), "tags[1] must be a string");
  EXPECT_EQ(problem_with(R"(["a","b"])", "{}"), "tags must be an array");
  EXPECT_EQ(problem_with("AP8=", "AP8"), "bytes must be base64");
  EXPECT_EQ(problem_with(":2,", ":4294967296,"), "parts[1].partition must be a partition number");
  EXPECT_EQ(problem_with(R"("z")", R"("")"), "spare.name is empty");
  EXPECT_EQ(problem_with(R"({"partition":1,"name":"x"})", "1"), "parts[0] must be an object");
  EXPECT_EQ(problem_with(kFullText, "[]"), "the body must be an object");
}

TEST(JsonTable, LimitsOfTheFieldOrElseOfTheFormat_AreEnforced) {
  EXPECT_EQ(problem_with(R"("x")", R"("xxx")"), "");
  EXPECT_EQ(problem_with(R"("x")", R"("xxxx")"), "parts[0].name is too long");
  EXPECT_EQ(problem_with(R"("a")", R"("1234567")"), "tags[0] is too long");
  EXPECT_EQ(problem_with(R"("end":0)", R"("end":100)"), "end is too large");
  EXPECT_EQ(problem_with(R"("a")", R"("a","c")"), "tags has too many elements");
  EXPECT_EQ(problem_with("AP8=", "AP8A"), "bytes is too long");
  EXPECT_EQ(problem_with("{", cat('{', std::string(400, ' '))), "it is too long");
}

TEST(JsonTable, UnknownAndRepeatedFields_AreRefusedOnlyByAStrictFormat) {
  EXPECT_EQ(problem_with("{", R"({"later":[{}],"time":5,)"), "");
  EXPECT_EQ(problem_with("{", R"({"time":5,)", true), "the body has a field more than once");
  EXPECT_EQ(problem_with(R"("name":"y")", R"("nmae":"y")", true),
            "parts[1].nmae is not a known field");
  EXPECT_EQ(problem_with("-1", "[]", true), "time must be an integer") << "later fields stay known";
}

TEST(Table, TolerantFormat_SkipsWhatIsMissingOrUnusable) {
  const auto read = decode<Whole>(
      {.tolerant = true},
      R"({"colour":"blue","time":"x","end":-1,"tags":["a",1,"b","c"],"sums":{"a":1},"spare":[],
          "parts":[7,{"name":""},{"name":"long name","new":1}]})",
      describe_whole);
  Whole expected;
  expected.tags = {"a", "b", "c"};
  expected.parts = {{PartitionId(0), "long name"}};
  EXPECT_EQ(read.value(), expected);
}

TEST(Table, FormatThatEscapesText_KeepsItOnOneLine) {
  const auto read =
      decode<Part>({.escapes_text = true}, R"({"partition":1,"name":"a\n"})", describe_part);
  EXPECT_EQ(read.value().name, "a\\x0a");
}

TEST(Table, Append_ContinuesAnOpenObject) {
  Writer w;
  append(w.begin_object().member("first", 1), Part{PartitionId(2), "a"}, describe_part);
  Table::append(w, [](Table& t) {
    t.raw("absent", "");
    t.raw("last", "[3]");
  });
  EXPECT_EQ(w.end_object().take(), R"({"first":1,"partition":2,"name":"a","last":[3]})");
}

}  // namespace
}  // namespace narad::json
