// The limits on time and memory, and what happens at them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <set>

#include "pkg/base/text.h"
#include "pkg/jsonschema/compiled.h"
#include "pkg/jsonschema/pattern.h"
#include "pkg/jsonschema/schema.h"

namespace narad::jsonschema {
namespace {

using testing::HasSubstr;

// Returns the texts that `item` makes of the numbers below `count`, with commas between them.
std::string list_of(int count, const std::function<std::string(int)>& item) {
  std::string out;
  for (int i = 0; i < count; ++i) out += cat(i == 0 ? "" : ",", item(i));
  return out;
}

std::string copies_of(int count, std::string_view item) {
  return list_of(count, [&](int) { return std::string(item); });
}

std::string reason_for(const std::string& schema, const std::string& document) {
  const auto rejected = Schema::compile(schema).value().rejection(document);
  return rejected ? std::string(to_string(rejected->reason)) : "accepted";
}

std::uint64_t steps_for(const std::string& schema, const std::string& document) {
  Budget budget;
  (void)Schema::compile(schema).value().rejection(document, budget);
  return budget.steps();
}

std::string random_ab(std::size_t size) {
  std::string text;
  for (std::uint64_t n = 1; text.size() < size; n = n * 6364136223846793005 + 1442695040888963407) {
    text += (n >> 40) % 2 == 0 ? 'a' : 'b';
  }
  return text;
}

// RE2 runs out of states for this pattern, but only after a word that no sample text has.
constexpr std::string_view kLateExplosion = "^(x*zebra1234567(a|b)*a(a|b){20}c|[0-9])";

// A string that the pattern cannot be matched against within the limits.
struct Undecidable {
  std::string pattern = cat('"', kLateExplosion, '"');
  std::string text = cat("\"zebra1234567", random_ab(400'000), '"');
  std::string schema = cat(R"({"pattern":)", pattern, "}");
};

TEST(JsonSchemaUndecided, Pattern_IsNeitherAPassNorAMismatch) {
  const Undecidable u;
  const std::string array = cat("[", u.text, "]"), object = cat("{", u.text, ":1}");
  const std::pair<std::string, std::string> cases[] = {
      {u.schema, u.text},
      {cat(R"({"not":)", u.schema, "}"), u.text},
      {cat(R"({"not":{"not":)", u.schema, "}}"), u.text},
      {cat(R"({"if":)", u.schema, R"(,"then":false})"), u.text},
      {cat(R"({"oneOf":[true,)", u.schema, "]}"), u.text},
      {cat(R"({"anyOf":[)", u.schema, ",false]}"), u.text},
      {cat(R"({"not":{"anyOf":[false,{"anyOf":[)", u.schema, "]}]}}"), u.text},
      {cat(R"({"anyOf":[{"not":)", u.schema, "},false]}"), u.text},
      {cat(R"({"contains":)", u.schema, R"(,"minContains":0,"maxContains":0})"), array},
      {cat(R"({"not":{"items":)", u.schema, "}}"), array},
      {cat(R"({"anyOf":[{"items":)", u.schema, R"(},true],"unevaluatedItems":false})"), array},
      {cat(R"({"propertyNames":)", u.schema, "}"), object},
      {cat(R"({"not":{"patternProperties":{)", u.pattern, ":true}}}"), object}};
  for (const auto& [schema, document] : cases) {
    EXPECT_EQ(reason_for(schema, document), "too_complex") << schema;
  }
}

TEST(JsonSchemaUndecided, ForbiddenTextBeyondTheAutomatonsLimit_IsRejected) {
  const std::string schema = R"({"not":{"pattern":"^(?=a)a{1,1000}"}})";
  EXPECT_EQ(reason_for(schema, R"("aaa")"), "invalid");
  EXPECT_EQ(reason_for(schema, cat('"', std::string(50'000, 'a'), '"')), "too_complex");
}

TEST(JsonSchemaUndecided, BranchOfAnyOf_DoesNotMatterIfAnotherHolds) {
  const Undecidable u;
  const std::string either = cat(R"({"anyOf":[{"allOf":[)", u.schema, R"(]},{"type":"string"}]})");
  EXPECT_EQ(reason_for(either, u.text), "accepted");
  EXPECT_EQ(reason_for(cat(R"({"not":)", either, "}"), u.text), "invalid");
}

TEST(JsonSchemaUndecided, NameOfANewProperty_IsNotTakenForUncovered) {
  const Undecidable u;
  const std::string patterns = cat(R"("patternProperties":{)", u.pattern, R"(:{"type":"null"}})");
  const std::string declared = cat(R"("properties":{)", u.text, R"(:{"type":"string"}})");
  const auto widened = check_widening(Schema::compile(cat("{", patterns, "}")).value(),
                                      Schema::compile(cat("{", declared, "}")).value());
  ASSERT_FALSE(widened);
  EXPECT_THAT(widened.error().text(), HasSubstr("too complex to compare"));
}

TEST(JsonSchemaPattern, ExplosionInTheMiddleOfAText_IsAbandonedAndAffectsNoOtherText) {
  const Pattern pattern = Pattern::compile(kLateExplosion).value();
  const std::string harmless(300'000, 'x');
  EXPECT_EQ(pattern.found_in(cat(harmless, "zebra1234567", random_ab(400'000))), std::nullopt);
  EXPECT_EQ(pattern.found_in(harmless), false);
}

TEST(JsonSchemaPattern, SearchThatFillsTheCache_IsChargedAndCanBeCancelled) {
  const Pattern pattern = Pattern::compile(kLateExplosion).value();
  const std::string text = cat("zebra1234567", random_ab(50'000));
  Budget small(10'000), large;
  EXPECT_EQ(pattern.found_in(text, small), std::nullopt);
  EXPECT_EQ(pattern.found_in(text, large), false);
  EXPECT_GT(large.steps(), 500'000u);
}

TEST(JsonSchemaPattern, CautiousBudget_PaysForTheWorstCaseFirst) {
  const Pattern pattern = Pattern::compile("^[a-z]{1,500}$").value();
  Budget ordinary(1000), cautious = Budget::cautious(1000);
  EXPECT_EQ(pattern.found_in(std::string(400, 'a'), ordinary), true);
  EXPECT_EQ(pattern.found_in(std::string(400, 'a'), cautious), std::nullopt);
  EXPECT_TRUE(cautious.exhausted());
}

TEST(JsonSchemaSteps, WorkThatGrowsWithTheDocument_IsCharged) {
  const auto branches = [](std::string_view one, std::string_view more = "") {
    return cat(R"({"allOf":[)", copies_of(100, one), "]", more, "}");
  };
  const std::string members = list_of(1000, [](int i) { return cat("\"m", i, "\":0"); });
  EXPECT_GE(steps_for(branches(R"({"properties":{}})"), cat("{", members, "}")), 100'000u);
  EXPECT_GE(steps_for(branches(R"({"prefixItems":[true]})", R"(,"unevaluatedItems":true)"),
                      cat("[", copies_of(16'000, "0"), "]")),
            100'000u);
  EXPECT_GE(steps_for(branches(R"({"const":[0]})"), cat("[0.", std::string(16'000, '0'), "]")),
            100'000u);
  EXPECT_GE(steps_for(branches(R"({"not":{"multipleOf":7}})"), "1e300"), 1600u);
}

TEST(JsonSchemaSteps, DocumentBeyondItsOwnLimit_LeavesALargerBudgetUsable) {
  const Schema schema =
      Schema::compile(cat(R"({"allOf":[)", copies_of(200, R"({"maxLength":2000000})"), "]}"))
          .value();
  const Schema many =
      Schema::compile(cat(R"({"allOf":[)", copies_of(1500, R"({"minLength":1})"), "]}")).value();
  const std::string text = cat('"', std::string(1 << 20, 'a'), '"');
  Budget budget(2 * kStepsMax);
  EXPECT_EQ(many.rejection(text, budget).value().reason, Reason::too_complex);
  EXPECT_FALSE(schema.rejection(text, budget));
  EXPECT_FALSE(budget.exhausted());
}

TEST(JsonSchemaCompileCost, DynamicReferences_TakeLinearMemory) {
  const auto memory = [](int count) {
    const std::string definitions = list_of(count, [](int i) {
      return cat("\"d", i, R"(":{"$id":"d)", i,
                 R"(","$dynamicAnchor":"a","items":{"$dynamicRef":"#a"}})");
    });
    const Schema schema = Schema::compile(cat(R"({"$defs":{)", definitions, "}}")).value();
    std::set<const AnchorTargets*> tables;
    for (const Node& node : schema.compiled().nodes) {
      for (const Op& op : node.ops) {
        if (op.dynamic != nullptr) tables.insert(op.dynamic);
      }
    }
    EXPECT_EQ(tables.size(), 1u);
    return schema.memory_bytes();
  };
  EXPECT_LT(memory(2000), 3 * memory(1000));
}

TEST(JsonSchemaCompileCost, CycleThroughADynamicAnchor_IsRefused) {
  const auto schema = Schema::compile(R"({"$ref":"b","$defs":{
      "a":{"$id":"a","$dynamicAnchor":"x"},
      "b":{"$id":"b","$dynamicRef":"a#x"},
      "c":{"$id":"c","$dynamicAnchor":"x","$dynamicRef":"a#x"}}})");
  ASSERT_FALSE(schema);
  EXPECT_THAT(schema.error().text(), HasSubstr("the schema at /$defs/c refers to itself"));
}

TEST(JsonSchemaCompileCost, LongBaseUriForManyResources_IsRefused) {
  const std::string definitions =
      list_of(400, [](int i) { return cat("\"d", i, R"(":{"$id":"d)", i, "\"}"); });
  const auto schema = Schema::compile(
      cat(R"({"$id":"urn:/)", std::string(100'000, 'a'), R"(/","$defs":{)", definitions, "}}"));
  ASSERT_FALSE(schema);
  EXPECT_THAT(schema.error().text(), HasSubstr("more than 96 MiB of memory"));
}

TEST(JsonSchemaCompileCost, PatternThatExpandsToMillionsOfNodes_IsRefusedBeforeItIsBuilt) {
  std::string pattern;
  for (int i = 0; i < 900; ++i) pattern += "a{0,1000}b{0,1000}";
  const auto schema = Schema::compile(cat(R"({"pattern":")", pattern, "\"}"));
  ASSERT_FALSE(schema);
  EXPECT_THAT(schema.error().text(), HasSubstr("more than 96 MiB of memory"));
}

TEST(JsonSchemaCompileCost, Patterns_ShareOneBudget) {
  const auto with = [](int count) {
    const auto branch = [](int i) { return cat(R"({"pattern":"^a)", i, "\"}"); };
    Budget budget(1'000'000);
    return Schema::compile(cat(R"({"anyOf":[)", list_of(count, branch), "]}"), Mode::lenient,
                           budget);
  };
  EXPECT_TRUE(with(3));
  const auto many = with(30);
  ASSERT_FALSE(many);
  EXPECT_THAT(many.error().text(), HasSubstr("more than 1000000 steps to compile"));
}

TEST(JsonSchemaCompatibility, ManyPropertiesThatReferToTheirParent_AreComparedWithinTheLimit) {
  const std::string properties =
      list_of(300, [](int i) { return cat("\"p", i, R"(":{"$ref":"#"})"); });
  const auto version = [&](std::string_view more) {
    return Schema::compile(cat(R"({"properties":{)", properties, "}", more, "}")).value();
  };
  EXPECT_TRUE(check_widening(version(R"(,"minProperties":1)"), version("")));
}

TEST(JsonSchemaMessage, LongNamesAndValues_AreNotRepeated) {
  std::string name = "start";
  for (int i = 0; i < 20'000; ++i) name += "\u20ac";
  const std::string q = cat('"', name, '"');
  const auto error_of = [](const auto& result) {
    return result ? std::string() : std::string(result.error().text());
  };
  const auto violation = [&](const std::string& schema, const std::string& document) {
    return error_of(Schema::compile(schema).value().validate(document));
  };
  const std::string texts[] = {
      violation(R"({"additionalProperties":{"items":false}})", cat("{", q, ":[1]}")),
      violation(cat(R"({"required":[)", q, "]}"), "{}"),
      violation(cat(R"({"dependentRequired":{"a":[)", q, "]}}"), R"({"a":1})"),
      violation("true", cat("{", q, ":1e999}")),
      error_of(Schema::compile(cat(R"({"properties":{)", q, R"(:{"type":1}}})"))),
      error_of(Schema::compile(cat(R"({"$ref":)", q, "}"))),
      error_of(Schema::compile(cat(R"({"$anchor":)", q, "}"))),
      error_of(Schema::compile(cat(R"({"$schema":)", q, "}"))),
      error_of(Schema::compile(cat(R"({"pattern":"()", name.substr(0, 9005), "\"}"))),
      error_of(check_evolution(cat(R"({"properties":{)", q, ":true}}"), "{}"))};
  for (const std::string& text : texts) {
    EXPECT_THAT(text, HasSubstr("…"));
    EXPECT_LT(text.size(), 600u) << text;
    EXPECT_TRUE(is_utf8(text)) << text;
  }
  EXPECT_THAT(texts[0], HasSubstr("/0: is an element that is not allowed"));
}

}  // namespace
}  // namespace narad::jsonschema
