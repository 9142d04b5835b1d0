#include <gtest/gtest.h>

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/jsonschema/schema.h"
#include "pkg/sim/rng.h"

namespace narad::jsonschema {
namespace {

// Compiles a schema that is written with ' for ".
Schema compile_quoted(std::string text, Mode mode = Mode::strict) {
  std::ranges::replace(text, '\'', '"');
  auto schema = Schema::compile(text, mode);
  EXPECT_TRUE(schema) << text << ": " << schema.error().text();
  return std::move(schema).value();
}

std::string change(const Schema& before, const Schema& after) {
  const auto result = check_widening(before, after);
  if (result) return "compatible";
  EXPECT_EQ(result.error().code(), Errc::invalid_argument);
  return result.error().text().substr(result.error().text().find(": ") + 2);
}

struct Change {
  const char* before;
  const char* after;
  const char* problem;  // the start of the message
};

TEST(JsonSchemaCompatibility, Widening_IsAcceptedAndItsReverseIsRefused) {
  const Change changes[] = {
      {"{'type':'integer'}", "{'type':['number','null']}", "/type (\"integer\") allows fewer"},
      {"{'type':'null'}", "true", "/type (\"null\") was added"},
      {"{'const':1}", "{'enum':[2,1.0]}", "/const allows fewer"},
      {"{'minimum':2,'maximum':9}", "{'minimum':1}", "/minimum allows fewer"},
      {"{'maximum':9223372036854775807}", "{'maximum':9223372036854775808}", "/maximum allows"},
      {"{'exclusiveMinimum':0}", "{'minimum':0}", "/exclusiveMinimum allows fewer"},
      {"{'multipleOf':0.1}", "{'multipleOf':0.05}", "/multipleOf allows fewer"},
      {"{'maxLength':3}", "{'minLength':0}", "/maxLength was added"},
      {"{'minItems':2}", "{'minItems':1}", "/minItems allows fewer"},
      {"{'required':['a','b']}", "{'required':['b']}", "/required/0 (\"a\") is newly required"},
      {"{}", "{'properties':{'a':{'type':'null'}}}", "/properties/a was removed"},
      {"{'additionalProperties':false}",
       "{'properties':{'a':{'type':'null'}},'additionalProperties':false}",
       "/properties/a was removed"},
      {"{'properties':{'a':{'items':{'maximum':3}}}}", "{'properties':{'a':{'items':{}}}}",
       "/properties/a/items/maximum was added"},
      {"{'additionalProperties':false}", "{}", "/additionalProperties was added"},
      {"{'additionalProperties':false}", "{'additionalProperties':{'type':'null'}}",
       "/additionalProperties allows nothing"},
      {"{'items':{'type':'null'}}", "{}", "/items was added"},
      {"{'prefixItems':[{'type':'null'}],'items':false}", "{'items':{'type':'null'}}",
       "/items allows nothing"},
      {"{'type':'string'}", "{'anyOf':[{'type':'null'},{'type':'string'}]}",
       "/type (\"string\") was added"},
      {"{'anyOf':[{'type':'integer'},{'type':'null'}]}",
       "{'anyOf':[{'type':'null'},{'type':'number'}]}", "/anyOf/"},
      {"{'allOf':[{'minimum':1},{'properties':{'a':{'type':'null'}}}]}",
       "{'allOf':[{'minimum':1}]}", nullptr},
      {"{'anyOf':[{'const':1}]}", "{'anyOf':[{'const':1},{'const':2}]}",
       "/anyOf has lost a branch"},
      {"{'format':'email'}", "{'format':'unknown'}", "/format (\"email\") was added"},
      {"{'uniqueItems':true}", "{'uniqueItems':false}", "/uniqueItems was added"},
      {"{'not':{'type':'null'}}", "{}", "/not was added"},
      {"{'dependentRequired':{'a':['b'],'c':['d']}}", "{'dependentRequired':{'c':['d']}}",
       "/dependentRequired was changed"},
      {"{'patternProperties':{'^a':{'type':'null'}}}", "{}", "/patternProperties/^a was added"},
      {"{'$ref':'#/$defs/a','$defs':{'a':{'maxItems':1,'items':{'$ref':'#/$defs/a'}}}}",
       "{'maxItems':2,'items':{'$ref':'#'}}", "/$defs/a/maxItems allows fewer"},
      {"{'properties':{'a':true},'unevaluatedProperties':false}",
       "{'properties':{'a':true,'b':true},'unevaluatedProperties':false}",
       "/properties/b was removed"},
  };
  for (const Change& c : changes) {
    const Schema before = compile_quoted(c.before), after = compile_quoted(c.after);
    EXPECT_EQ(change(before, after), "compatible") << c.before << " to " << c.after;
    if (c.problem == nullptr) continue;
    const std::string reverse = change(after, before);
    EXPECT_TRUE(reverse.starts_with(c.problem)) << c.after << " to " << c.before << ": " << reverse;
  }
}

TEST(JsonSchemaCompatibility, HiddenNarrowingAndDoubt_AreRefused) {
  const Change changes[] = {
      {"{'pattern':'^a'}", "{'pattern':'^a|^b'}", "/pattern (\"^a|^b\") was changed"},
      {"{'oneOf':[{'const':1}]}", "{'oneOf':[{'const':1},{'type':'integer'}]}",
       "/oneOf was changed"},
      {"{'not':{'$ref':'#/$defs/a'},'$defs':{'a':{'maximum':1}}}",
       "{'not':{'$ref':'#/$defs/a'},'$defs':{'a':{'maximum':2}}}", "/not was changed"},
      {"{'if':{'const':1},'then':true}", "{'if':{'const':1},'then':false}", "/if was changed"},
      {"{'additionalProperties':{'type':'string'}}",
       "{'additionalProperties':{'type':'string'},'properties':{'a':{'type':'null'}}}",
       "/properties/a/type"},
      {"{'required':['a']}", "{'required':['a'],'properties':{'a':{'type':'null'}}}",
       "/properties/a was added"},
      {"{'allOf':[{'properties':{'a':{'type':'string'}}},{}]}",
       "{'allOf':[{'properties':{'a':{'type':'string'}}},{'properties':{'a':{'type':'null'}}}]}",
       "/allOf/1/properties/a/type"},
      {"{'anyOf':[{'properties':{'a':true}},{'type':'null'}]}", "{'anyOf':[{},{'type':'null'}]}",
       "/anyOf/0/properties/a was removed"},
      {"{'patternProperties':{'^a':true},'additionalProperties':false}",
       "{'additionalProperties':false}", "/additionalProperties now applies"},
      {"{'additionalProperties':true,'unevaluatedProperties':false}",
       "{'unevaluatedProperties':false}", "/unevaluatedProperties depends on"},
      {"{'allOf':[{'unevaluatedItems':true}],'unevaluatedItems':false}",
       "{'unevaluatedItems':false}", "/unevaluatedItems depends on"},
      {"{'unevaluatedItems':false}", "{}", "/unevaluatedItems was removed"},
      {"{'$dynamicRef':'#/$defs/a','$defs':{'a':{}}}", "{}",
       "/$dynamicRef (\"#/$defs/a\") was removed"},
      {"{'$ref':'#/$defs/a','$defs':{'a':{}}}", "{'$dynamicRef':'#/$defs/a','$defs':{'a':{}}}",
       "/$dynamicRef"},
      {"{}", "{'$schema':'http://json-schema.org/draft-07/schema#'}", "/$schema was changed"},
  };
  for (const Change& c : changes) {
    const std::string problem = change(compile_quoted(c.before), compile_quoted(c.after));
    EXPECT_TRUE(problem.starts_with(c.problem)) << c.before << " to " << c.after << ": " << problem;
  }
}

TEST(JsonSchemaCompatibility, FormatOfALenientVersion_CountsAsAdded) {
  const Schema before = compile_quoted("{'format':'date'}", Mode::lenient);
  EXPECT_EQ(change(before, compile_quoted("{'format':'date','minLength':0}")),
            "/format (\"date\") was added. The previous version is not strict and asserts no "
            "format, so every known format counts as added");
  EXPECT_EQ(change(before, compile_quoted("{'minLength':0}")), "compatible");
}

TEST(JsonSchemaCompatibility, LongChainOfChangedDefinitions_EndsAtTheLimit) {
  const auto chain = [](int length, int most) {
    std::string text = "{'$ref':'#/$defs/0','$defs':{";
    for (int i = 0; i < length; ++i)
      text += cat("'", i, "':{'items':{'$ref':'#/$defs/", i + 1, "'}},");
    return compile_quoted(cat(text, "'", length, "':{'maximum':", most, "}}}"));
  };
  EXPECT_EQ(change(chain(200, 1), chain(200, 2)), "compatible");
  EXPECT_EQ(change(chain(200, 2), chain(200, 1)),
            "/$defs/200/maximum allows fewer values than before");
  EXPECT_TRUE(change(chain(1100, 1), chain(1100, 2)).starts_with("the two are too complex"));
}

TEST(JsonSchemaCompatibility, OneChangeInALargeRecursiveSchema_IsJudged) {
  const auto large = [](int most) {
    std::string text = "{'$ref':'#/$defs/0','$defs':{";
    for (int i = 0; i < 300; ++i) {
      text += cat(i == 0 ? "'" : ",'", i, "':{'properties':{");
      for (int j = 0; j < 20; ++j) text += cat("'p", j, "':{'type':'string'},");
      text += cat("'a':{'$ref':'#/$defs/", (2 * i + 1) % 300, "'},'b':{'$ref':'#/$defs/",
                  (2 * i + 2) % 300, "'},'n':{'maximum':", i == 299 ? most : 1, "}}}");
    }
    return compile_quoted(text + "}}");
  };
  EXPECT_EQ(change(large(1), large(2)), "compatible");
  EXPECT_EQ(change(large(1), large(0)),
            "/$defs/299/properties/n/maximum allows fewer values than before");
}

TEST(JsonSchemaAnnotations, OnlyAnnotationsOfSubschemas_AreIgnored) {
  const auto same = [](const char* a, const char* b) {
    return same_but_for_annotations(compile_quoted(a), compile_quoted(b));
  };
  EXPECT_TRUE(same("{'maximum':1,'type':'number'}", "{'type':'number','maximum':1.0}"));
  EXPECT_TRUE(same("{'properties':{'a':{'title':'x','default':1,'examples':[],'$comment':''}}}",
                   "{'description':'','deprecated':true,'properties':{'a':{'readOnly':true,'"
                   "writeOnly':true}}}"));
  EXPECT_FALSE(same("{'properties':{'title':{'type':'null'}}}", "{'properties':{}}"));
  EXPECT_FALSE(same("{'const':{'title':'a'}}", "{'const':{'title':'b'}}"));
  EXPECT_FALSE(
      same("{'$ref':'#/default','default':{'maximum':1}}", "{'$ref':'#/default','default':{}}"));
  EXPECT_FALSE(same("{'const':9007199254740993}", "{'const':9007199254740992}"));
  EXPECT_FALSE(same("{'x-owner':'a'}", "{'x-owner':'b'}"));
}

// Generates schemas. Each choice is a function of its place, so a nonzero `mutation` changes a few
// choices and keeps the others.
class Generator {
 public:
  Generator(std::uint64_t seed, std::uint64_t mutation) : seed_(seed), mutation_(mutation) {}

  std::string document() const {
    return cat("{'$defs':{'d':", schema(1, 1, false), "}", keywords(2, 2, true), "}");
  }

 private:
  static std::uint64_t mix(std::uint64_t a, std::uint64_t b) {
    std::uint64_t x = (a ^ (b * 0x9E3779B97F4A7C15)) * 0xBF58476D1CE4E5B9;
    x = (x ^ (x >> 31)) * 0x94D049BB133111EB;
    return x ^ (x >> 29);
  }
  std::size_t choose(std::uint64_t place, std::size_t n) const {
    const bool mutated = mutation_ != 0 && mix(mutation_, place) % 12 == 0;
    return mix(mutated ? mutation_ + 1 : seed_, place) % n;
  }
  std::string pick(std::uint64_t place, std::initializer_list<const char*> options) const {
    return options.begin()[choose(mix(place, 99), options.size())];
  }

  std::string schema(std::uint64_t place, int depth, bool may_refer) const {
    const std::size_t kind = choose(place, 12);
    if (kind == 0) return pick(place, {"true", "false"});
    if (kind == 1 && may_refer) return "{'$ref':'#/$defs/d'}";
    return cat("{'title':''", keywords(place, depth, may_refer), "}");
  }

  // Two keywords. If they are the same, the second one counts.
  std::string keywords(std::uint64_t place, int depth, bool may_refer) const {
    std::string out;
    for (const std::uint64_t slot : {mix(place, 1), mix(place, 2)}) {
      if (choose(mix(slot, 3), 4) == 0) continue;
      const bool leaf = depth == 0 || mix(seed_, mix(slot, 4)) % 3 == 0;
      out += "," + (leaf ? assertion(slot) : applicator(slot, depth - 1, may_refer));
    }
    return out;
  }

  std::string assertion(std::uint64_t place) const {
    switch (mix(seed_, place) % 7) {
      case 0:
        return "'type':" + pick(place, {"'integer'", "'number'", "'object'", "['array','object']",
                                        "['string','integer']"});
      case 1:
        return pick(place,
                    {"'const':1", "'enum':[1,'a']", "'enum':[1,'a',{'a':1}]", "'const':{'a':1}"});
      case 2:
        return cat(pick(place + 1, {"'minimum':", "'exclusiveMinimum':"}), choose(place + 2, 3));
      case 3:
        return cat(pick(place + 1, {"'maximum':", "'exclusiveMaximum':"}), choose(place + 2, 3));
      case 4:
        return cat(pick(place, {"'minItems':", "'maxItems':", "'maxLength':", "'minProperties':"}),
                   choose(place + 2, 3));
      case 5:
        return "'required':" + pick(place, {"[]", "['a']", "['b']", "['a','b']"});
      default:
        return pick(place, {"'multipleOf':2", "'multipleOf':1", "'multipleOf':0.5",
                            "'uniqueItems':true", "'dependentRequired':{'a':['b']}"});
    }
  }

  std::string applicator(std::uint64_t place, int depth, bool may_refer) const {
    const auto sub = [&](std::uint64_t n) { return schema(mix(place, 10 + n), depth, may_refer); };
    const auto below = [&](std::uint64_t n) {
      return choose(mix(place, 20 + n), 10) == 0 ? std::string("{'$ref':'#'}") : sub(n);
    };
    const auto maybe = [&](std::uint64_t n, const std::string& text) {
      return choose(mix(place, 30 + n), 2) == 0 ? text : std::string();
    };
    const auto list = [&] {
      return cat("[", sub(0), maybe(0, "," + sub(1)), maybe(1, "," + sub(2)), "]");
    };
    switch (mix(seed_, place) % 12) {
      case 0:
      case 1:
      case 2:
        return cat("'properties':{'a':", below(0), maybe(0, ",'b':" + below(1)), "}",
                   maybe(1, ",'additionalProperties':" + below(2)));
      case 3:
        return cat(maybe(0, "'patternProperties':{'^[ab]':" + sub(0) + "},"),
                   "'additionalProperties':", sub(1));
      case 4:
        return cat(maybe(0, "'prefixItems':" + list() + ","), "'items':", below(3));
      case 5:
      case 6:
        return "'anyOf':" + list();
      case 7:
        return "'allOf':" + list();
      case 8:
        return pick(place, {"'oneOf':", "'anyOf':"}) + list();
      case 9:
        return cat("'if':", sub(0), maybe(0, ",'then':" + sub(1)), maybe(1, ",'else':" + sub(2)));
      case 10:
        return pick(place, {"'not':", "'contains':"}) + sub(0);
      default:
        return (mix(seed_, place + 1) % 2 == 0 ? "'unevaluatedProperties':"
                                               : "'unevaluatedItems':") +
               sub(0);
    }
  }

  std::uint64_t seed_, mutation_;
};

std::string random_value(sim::Rng& random, int depth) {
  constexpr const char* kScalars[] = {"0",  "1", "1",    "2",     "1.5",
                                      "-1", "3", "null", "\"a\"", "\"ccc\""};
  const auto kind = depth == 0 ? 0 : random.next() % 4;
  if (kind == 0) return kScalars[random.next() % std::size(kScalars)];
  std::string parts;
  for (const char* name : {"\"a\":", "\"b\":", "\"c\":"}) {
    if (random.next() % 2 == 0) continue;
    parts += cat(parts.empty() ? "" : ",", kind == 1 ? "" : name, random_value(random, depth - 1));
  }
  return kind == 1 ? cat("[", parts, "]") : cat("{", parts, "}");
}

TEST(JsonSchemaCompatibility, RandomAcceptedChanges_KeepEveryOldDocumentValid) {
  sim::Rng random(1);
  std::vector<json::Document> documents;
  for (int i = 0; i < 200; ++i)
    documents.push_back(parse_document(random_value(random, 1 + i % 3)).value());
  std::size_t accepted = 0, refused = 0;
  for (std::uint64_t seed = 1; seed <= 6000; ++seed) {
    std::string texts[] = {Generator(seed, 0).document(), Generator(seed, seed * 977).document()};
    if (texts[0] == texts[1]) continue;
    for (std::string& text : texts) std::ranges::replace(text, '\'', '"');
    const auto before = Schema::compile(texts[0]), after = Schema::compile(texts[1]);
    ASSERT_TRUE(before && after) << texts[0] << texts[1];
    const auto declared = check_widening(before.value(), after.value());
    ++(declared ? accepted : refused);
    if (!declared) continue;
    for (const json::Document& document : documents) {
      const auto is_used = [&](const std::string& name) {
        return document.text().find(cat('"', name, "\":")) != std::string::npos;
      };
      if (std::ranges::any_of(declared.value(), is_used) || before.value().check(document))
        continue;
      ASSERT_FALSE(after.value().check(document))
          << "old " << texts[0] << "\nnew " << texts[1] << "\ndocument " << document.text();
    }
  }
  EXPECT_GT(accepted, 500u);
  EXPECT_GT(refused, 500u);
}

}  // namespace
}  // namespace narad::jsonschema
