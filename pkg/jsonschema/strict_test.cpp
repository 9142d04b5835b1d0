// Numbers, patterns and drafts as real tools emit them, and the rules of strict schemas.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <regex>

#include "pkg/base/text.h"
#include "pkg/jsonschema/pattern.h"
#include "pkg/jsonschema/schema.h"
#include "pkg/sim/rng.h"

namespace narad::jsonschema {
namespace {

using testing::HasSubstr;

std::string refusal_in_mode(std::string schema, Mode mode = Mode::strict) {
  const auto compiled = Schema::compile(std::move(schema), mode);
  return compiled ? "accepted" : compiled.error().text();
}

// Returns "valid", or the reason for the rejection.
std::string outcome(std::string schema, std::string document, Mode mode = Mode::strict) {
  const auto compiled = Schema::compile(std::move(schema), mode);
  if (!compiled) return compiled.error().text();
  const auto rejected = compiled.value().rejection(std::move(document));
  return std::string(rejected ? to_string(rejected->reason) : "valid");
}

std::string repeated(std::string_view text, std::size_t times) {
  std::string out;
  for (std::size_t i = 0; i < times; ++i) out += text;
  return out;
}

TEST(JsonSchemaNumbers, Comparisons_AreExactForIntegersAndInStrictSchemas) {
  const struct {
    const char *schema, *document, *lenient, *strict;
  } cases[] = {
      {R"({"uniqueItems":true})", "[1234567890123456789,1234567890123456790]", "valid", "valid"},
      {R"({"uniqueItems":true})", "[1234567890123456789,1234567890123456789.0]", "invalid",
       "invalid"},
      {R"({"enum":[1234567890123456789]})", "1234567890123456790", "invalid", "invalid"},
      {R"({"const":[1e19]})", "[10000000000000000000]", "valid", "valid"},
      {R"({"maximum":9223372036854775807})", "9223372036854775807", "valid", "valid"},
      {R"({"maximum":9223372036854775807})", "9223372036854775808", "invalid", "invalid"},
      {R"({"minimum":-9223372036854775808})", "-9223372036854775809", "invalid", "invalid"},
      {R"({"exclusiveMaximum":18446744073709551616})", "18446744073709551615", "valid", "valid"},
      {R"({"multipleOf":2})", "9007199254740993", "invalid", "invalid"},
      {R"({"minimum":0})", "-0.0", "valid", "valid"},
      {R"({"maximum":0.1})", "0.10000000000000001", "valid", "invalid"},
      {R"({"multipleOf":0.01})", "19.989999999999998", "valid", "invalid"},
      {R"({"const":0.1})", "0.10000000000000001", "valid", "invalid"},
      {R"({"type":"integer"})", "1.0000000000000000001", "valid", "invalid"},
      {R"({"exclusiveMinimum":0})", "1e-1000", "invalid", "valid"},
      {R"({"type":"integer","multipleOf":1024,"minimum":1})", "1e1000", "number", "valid"},
      {"true", "1e1001", "number", "number"},
      {"true", "[1E-1001]", "valid", "number"},
  };
  for (const auto& c : cases) {
    EXPECT_EQ(outcome(c.schema, c.document, Mode::lenient), c.lenient) << c.schema << c.document;
    EXPECT_EQ(outcome(c.schema, c.document), c.strict) << c.schema << c.document;
  }
  EXPECT_EQ(outcome(R"({"maximum":1e400})", "1.1e400"), "invalid");
  EXPECT_THAT(refusal_in_mode(cat(R"({"multipleOf":)", repeated("1", 37), "}")),
              HasSubstr("36 significant"));
}

TEST(JsonSchemaDrafts, Draft4_HasItsOwnIdsAndBounds) {
  const std::string start = R"({"$schema":"http://json-schema.org/draft-04/schema#",)";
  EXPECT_EQ(outcome(start + R"("minimum":1,"exclusiveMinimum":true})", "1"), "invalid");
  EXPECT_EQ(outcome(start + R"("minimum":1,"exclusiveMinimum":false})", "1"), "valid");
  EXPECT_THAT(refusal_in_mode(start + R"("exclusiveMinimum":1})"),
              HasSubstr("a boolean in draft 4"));
  EXPECT_THAT(refusal_in_mode(start + R"("const":1})"),
              HasSubstr("draft 4 does not have; use enum"));
  EXPECT_EQ(outcome(start + R"("properties":{"id":{"id":"#/properties/id","type":"null"}}})",
                    R"({"id":1})"),
            "invalid");
}

TEST(JsonSchemaStrict, Formats_AreAssertedOnStringsOnly) {
  const struct {
    const char* format;
    std::vector<const char*> good, bad;
  } cases[] = {
      {"date",
       {"2024-02-29", "2000-02-29"},
       {"2023-02-29", "1900-02-29", "2024-04-31", "2024-1-1"}},
      {"date-time",
       {"1998-12-31T23:59:60Z", "1998-12-31T15:59:60.5-08:00", "1999-01-01T00:59:60+01:00"},
       {"1998-12-31T22:59:60Z", "2024-01-01T10:00:00", "2024-01-01 10:00:00Z", "2024-01-01T"}},
      {"duration", {"P1Y35D", "PT1.5S", "P2W"}, {"P", "P1DT", "P1W2D", "1D", ""}},
      {"email",
       {"a.b+c@example.com", R"(\"a b\"@example.com)", "a@[127.0.0.1]", "a@[IPv6:::1]"},
       {"a..b@example.com", "@example.com", "a@", "a@b@c", "a@-b.com", "a@[1]", ""}},
      {"ipv4", {"0.0.0.0"}, {"01.2.3.4", "1.2.3.4\\n"}},
      {"ipv6",
       {"::", "1::", "1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7::", "::ffff:1.2.3.4", "1::8"},
       {":::", "1::2::3", "1:2:3:4:5:6:7", "1:2:3:4:5:6:7:8::", "::1%eth0", "1.2.3.4"}},
      {"uri", {"file:///a", "a:", "https://a:80/%20?b#c"}, {"https://a/%2", "https://a:b/", ""}},
      {"uuid", {"123e4567-E89B-12d3-a456-426614174000"}, {"123e4567e89b12d3a456426614174000"}},
      {"no-such-format", {"anything"}, {}},
  };
  for (const auto& c : cases) {
    const std::string schema = cat(R"({"format":")", c.format, "\"}");
    EXPECT_EQ(outcome(schema, "7"), "valid");
    for (const char* text : c.good)
      EXPECT_EQ(outcome(schema, cat('"', text, '"')), "valid") << text;
    for (const char* text : c.bad) {
      EXPECT_EQ(outcome(schema, cat('"', text, '"')), "invalid") << c.format << " " << text;
      EXPECT_EQ(outcome(schema, cat('"', text, '"'), Mode::lenient), "valid") << text;
    }
  }
}

TEST(JsonSchemaStrict, Limits_HoldAtTheirEdges) {
  const auto arrays = [](std::size_t n) { return repeated("[", n) + repeated("]", n); };
  EXPECT_EQ(outcome(R"({"items":{"$ref":"#"}})", arrays(256)), "valid");
  EXPECT_EQ(outcome("true", arrays(257)), "depth");
  EXPECT_EQ(outcome("true", "{"), "malformed");
  EXPECT_EQ(refusal_in_mode(cat(R"({"default":)", arrays(63), "}")), "accepted");
  EXPECT_THAT(refusal_in_mode(cat(R"({"default":)", arrays(64), "}")), HasSubstr("deeper than 64"));
  const auto of_size = [](std::size_t n) {
    return cat(R"({"title":")", std::string(n - 12, 'a'), "\"}");
  };
  EXPECT_EQ(refusal_in_mode(of_size(256 << 10)), "accepted");
  EXPECT_THAT(refusal_in_mode(of_size((256 << 10) + 1)), HasSubstr("the limit is 262144"));
  EXPECT_EQ(refusal_in_mode("false"), "invalid schema: the schema false allows no message");
}

TEST(JsonSchemaStrict, MoreThan64Paths_AreRefused) {
  const auto shared_by = [](std::size_t n) {
    return cat(R"({"$defs":{"a":{"type":"null"}},"anyOf":[)",
               repeated(R"({"$ref":"#/$defs/a"},)", n), "true]}");
  };
  EXPECT_EQ(refusal_in_mode(shared_by(64)), "accepted");
  EXPECT_THAT(refusal_in_mode(shared_by(65)),
              HasSubstr("the schema at /$defs/a by more than 64 paths"));
  EXPECT_EQ(refusal_in_mode(shared_by(65), Mode::lenient), "accepted");
  for (const char* doubles_at_each_level :
       {R"({"allOf":[{"properties":{"a":{"$ref":"#"}}},{"additionalProperties":{"$ref":"#"}}]})",
        R"({"properties":{"a":{"$ref":"#"}},"patternProperties":{"^a":{"$ref":"#"}}})",
        R"({"items":{"$ref":"#"},"contains":{"$ref":"#"}})"}) {
    EXPECT_THAT(refusal_in_mode(doubles_at_each_level), HasSubstr("64 paths"))
        << doubles_at_each_level;
  }
  for (const char* one_path :
       {R"({"properties":{"left":{"$ref":"#"},"right":{"$ref":"#"}}})",
        R"({"anyOf":[{"items":{"$ref":"#"}},{"additionalProperties":{"$ref":"#"}}]})",
        R"({"patternProperties":{"^a":{"$ref":"#"},"^b":{"$ref":"#"}}})",
        R"({"if":{"minItems":2},"then":{"items":{"$ref":"#"}},"else":{"items":{"$ref":"#"}}})"}) {
    EXPECT_EQ(refusal_in_mode(one_path), "accepted") << one_path;
  }
}

TEST(JsonSchemaPattern, PatternsOfPydanticAndZod_MatchAsInTheirTools) {
  const struct {
    const char* pattern;
    std::vector<std::string> good, bad;
  } cases[] = {
      {R"(^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$)", {"19.99", "-.5", "7"}, {"", "-", ".", "1.2.3"}},
      {R"(^(?!^[-+.]*$)[+-]?0*(?:\d{0,5}|(?=[\d.]{1,6}0*$)\d*\.\d*0*$)$)",
       {"12345", "001234.50"},
       {"123456", "123.456"}},
      {R"(^(?!\.)(?!.*\.\.)([A-Za-z0-9_'+\-\.]*)[A-Za-z0-9_+-]@([A-Za-z0-9][A-Za-z0-9\-]*\.)+[A-Za-z]{2,}$)",
       {"a.b@example.com"},
       {".a@example.com", "a..b@example.com", "a@example"}},
      {R"(^P(?:(\d+W)|(?!.*W)(?=\d|T\d)(\d+Y)?(\d+M)?(\d+D)?(T(?=\d)(\d+H)?(\d+M)?(\d+([.,]\d+)?S)?)?)$)",
       {"P1W", "P1DT2.5S"},
       {"P", "P1DT"}},
      {R"(^[\p{L} ]{1,1000}$)", {"Zoë", repeated("語", 1000)}, {"", "Zo3", repeated("語", 1001)}},
      {R"(^\p{Uppercase_Letter}\P{gc=Lu}\p{Script=Greek}$)", {"Éaβ"}, {"ÉAβ", "Éab"}},
      {R"(^(?=(?<n>[]\u00e9[:digit:]]))\x{e9}\x41\101{,$)", {"éAA{,"}, {"eAA{,"}},
  };
  for (const auto& c : cases) {
    const auto pattern = Pattern::compile(c.pattern);
    ASSERT_TRUE(pattern) << pattern.error().text();
    for (const auto& text : c.good) EXPECT_EQ(pattern.value().found_in(text), true) << text;
    for (const auto& text : c.bad) EXPECT_EQ(pattern.value().found_in(text), false) << text;
  }
  EXPECT_TRUE(Pattern::compile(R"(^\p{L}+[(?=]$)"));
  for (const char* bad :
       {"(?=a))", "(?=a)[a", "(?=a)**", "(?=a)(b)\\1", "(?=a)\\", "(?i)(?=a)", "(?=a)b{2,1}",
        "(?=a)b{1001}", "(?=a)((){1000}){1000}", "\\p{Emoji}", "\\p{L", "(?=a)(?P<n"}) {
    EXPECT_FALSE(Pattern::compile(bad)) << bad;
  }
}

TEST(JsonSchemaPattern, LookAheads_TakeLinearAndBoundedWork) {
  const auto pattern = Pattern::compile("^(?=(a+)+$)((?!.*b)a|aa)*$");
  Budget small, large;
  EXPECT_EQ(pattern.value().found_in(std::string(1000, 'a'), small), true);
  EXPECT_EQ(pattern.value().found_in(std::string(100'000, 'a'), large), true);
  EXPECT_LE(large.steps(), 101 * small.steps());
  EXPECT_EQ(outcome(R"({"pattern":"^(?=b)a{1000}"})", cat('"', std::string(50'000, 'a'), '"')),
            "too_complex");
}

std::string random_pattern(sim::Rng& random, int depth) {
  constexpr const char* kAtoms[] = {"a", "b", ".", "[a-]", "\\w", "[^a]"};
  constexpr const char* kCounts[] = {"", "", "*", "+", "?", "{2}", "{0,2}", "{1,}", "*?"};
  std::string out;
  for (auto parts = 1 + random.next() % 3; parts > 0; --parts) {
    const auto kind = random.next() % (depth == 0 ? 6 : 10);
    if (kind == 0) {
      out += "$";
    } else if (kind < 6) {
      out += kAtoms[random.next() % std::size(kAtoms)];
      out += kCounts[random.next() % std::size(kCounts)];
    } else if (kind < 8) {
      out += cat(kind == 6 ? "(?=" : "(?!", random_pattern(random, depth - 1), ")");
    } else {
      out += "(?:" + random_pattern(random, depth - 1);
      out += cat("|", random_pattern(random, depth - 1), kind == 8 ? ")" : ")*");
    }
  }
  return out;
}

TEST(JsonSchemaPattern, RandomLookAheads_AgreeWithTheStandardLibrary) {
  sim::Rng random(1);
  for (int round = 0; round < 200; ++round) {
    const std::string text = cat(round % 2 == 0 ? "^" : "", "(?!-)", random_pattern(random, 2));
    const auto pattern = Pattern::compile(text);
    ASSERT_TRUE(pattern) << pattern.error().text();
    const std::regex reference(text);
    for (int sample = 0; sample < 20; ++sample) {
      std::string subject;
      for (auto n = random.next() % 5; n > 0; --n) subject += "aab-"[random.next() % 4];
      ASSERT_EQ(pattern.value().found_in(subject), std::regex_search(subject, reference))
          << text << " on " << subject;
    }
  }
}

}  // namespace
}  // namespace narad::jsonschema
