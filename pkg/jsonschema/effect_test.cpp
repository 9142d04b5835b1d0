#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "pkg/jsonschema/schema.h"

namespace narad::jsonschema {
namespace {

std::string verdict_on_effect(std::string text) {
  const auto schema = Schema::compile(std::move(text), Mode::strict);
  if (!schema) return "does not compile";
  const Result<void> checked = check_effect(schema.value());
  return checked ? "accepted" : checked.error().text();
}

TEST(Effect, DocumentThatChecksNothingByMistake_IsNamed) {
  for (const auto& [text, looks_like] :
       {std::pair(R"({"topic":"t","version":1,"versions":[]})", "list of versions"),
        std::pair(R"({"schema":{"type":"object"}})", "a wrapper"),
        std::pair(R"({"openapi":"3.1.0","paths":{}})", "description of an API"),
        std::pair(R"({"id":7,"title":"a book"})", "example of a payload"),
        std::pair(R"({"requried":["id"],"required":[]})", R"("requried" is not a keyword)"),
        std::pair(R"({"properties":{"id":{"typ":"integer"}}})", R"("typ" is not a keyword)"),
        std::pair(R"({"items":{"$ref":"#"},"x":1})", R"("x" is not a keyword)"),
        std::pair(R"({"$defs":{"order":{"type":"object"}}})", "add a $ref"),
        std::pair(R"({"title":"t","definitions":{"order":{}}})", "add a $ref")}) {
    EXPECT_THAT(verdict_on_effect(text), testing::HasSubstr(looks_like)) << text;
  }
}

TEST(Effect, SchemaThatChecksSomethingOrPlainlyNothing_IsAccepted) {
  for (const char* text :
       {"true", "{}", R"({"title":"any","$defs":{}})", R"({"properties":{"id":{}}})",
        R"({"$schema":"http://json-schema.org/draft-04/schema#","id":"urn:a"})",
        R"({"$ref":"#/$defs/any","$defs":{"any":true}})", R"({"type":"object","x-owner":"a"})",
        R"({"x":1,"additionalProperties":false})", R"({"x":1,"not":{}})",
        R"({"x":1,"patternProperties":{"a":{"minimum":1}}})",
        R"({"x":1,"$ref":"#/$defs/order","$defs":{"order":{"required":["id"]}}})"}) {
    EXPECT_EQ(verdict_on_effect(text), "accepted") << text;
  }
}

}  // namespace
}  // namespace narad::jsonschema
