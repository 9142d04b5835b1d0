// Checks that the OpenAPI document still offers everything that the released ones did.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <set>

#include "internal/frontend/api/routes.h"
#include "pkg/base/text.h"
#include "pkg/json/document.h"

namespace narad::api {
namespace {

using Offers = std::set<std::string>;

// Adds the path of every member under `value`: operations, statuses, media types, headers, schemas
// and fields. Parameters, types and the values of enumerations are added by name. Prose, examples
// and limits are left out.
void add_offers(const std::string& path, json::Value value, Offers& out) {
  if (value.is(json::Kind::string)) {
    if (path.ends_with("/type") || path.ends_with("/enum")) {
      out.insert(cat(path, "=", value.as_string()));
    }
  } else if (value.is(json::Kind::array)) {
    for (std::size_t i = 0; i < value.size(); ++i) {
      const json::Value item = value.element(i);
      std::string name;
      for (const std::string_view key : {"name", "$ref"}) {
        if (item.is(json::Kind::object) && item.find(key)) name = item.find(key)->as_string();
      }
      if (!name.empty()) out.insert(cat(path, "/", name));
      add_offers(name.empty() ? path : cat(path, "/", name), item, out);
    }
  } else if (value.is(json::Kind::object)) {
    for (std::size_t i = 0; i < value.size(); ++i) {
      const json::Member member = value.member(i);
      if (member.name == "example" || member.name == "examples") continue;
      const std::string inner = cat(path, "/", member.name);
      if (member.value.is(json::Kind::object)) out.insert(inner);
      add_offers(inner, member.value, out);
    }
  }
}

std::vector<std::string> withdrawn(std::string released, std::string current) {
  Offers before, now;
  add_offers("", json::Document::parse(std::move(released), 64).value().root(), before);
  add_offers("", json::Document::parse(std::move(current), 64).value().root(), now);
  std::vector<std::string> gone;
  std::ranges::set_difference(before, now, std::back_inserter(gone));
  return gone;
}

TEST(ReleasedOpenApi, EveryParameterStatusAndField_IsStillDocumented) {
  for (const char* release : {"0.6.0", "0.12.0", "0.13.0", "0.14.0"}) {
    SCOPED_TRACE(release);
    std::ifstream file(cat("testdata/compat/openapi-", release, ".json"));
    ASSERT_TRUE(file);
    const std::string released(std::istreambuf_iterator<char>(file), {});
    EXPECT_THAT(withdrawn(released, std::string(openapi_document())), ::testing::IsEmpty());
  }
}

TEST(ReleasedOpenApi, RemovalsAndChangedTypes_AreFoundButAdditionsAreNot) {
  EXPECT_THAT(withdrawn(R"({"parameters":[{"name":"max"},{"name":"wait"}],"description":"old",
                            "properties":{"id":{"type":"string"},"key":{},"state":{"enum":["a","b"]}}})",
                        R"({"parameters":[{"name":"new"},{"name":"max"}],"description":"new",
                            "properties":{"id":{"type":"integer"},"state":{"enum":["c","a"]}}})"),
              ::testing::ElementsAre("/parameters/wait", "/properties/id/type=string",
                                     "/properties/key", "/properties/state/enum=b"));
}

}  // namespace
}  // namespace narad::api
