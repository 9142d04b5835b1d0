// Checks that the OpenAPI document still offers everything that that of the previous release did,
// apart from what testdata/compat/interface.txt retires.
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

std::vector<std::string> retired_openapi_paths() {
  constexpr std::string_view kStart = "retired openapi ";
  std::vector<std::string> paths;
  std::ifstream record("testdata/compat/interface.txt");
  for (std::string line; std::getline(record, line);) {
    if (line.starts_with(kStart))
      paths.push_back(line.substr(0, line.find(" => ")).substr(kStart.size()));
  }
  return paths;
}

TEST(ReleasedOpenApi, EveryParameterStatusAndField_IsStillDocumentedOrRetired) {
  std::ifstream file("testdata/compat/openapi-0.15.0.json");
  ASSERT_TRUE(file);
  const std::string released(std::istreambuf_iterator<char>(file), {});
  std::vector<std::string> gone = withdrawn(released, std::string(openapi_document()));
  for (const std::string& retired : retired_openapi_paths()) {
    std::erase_if(gone, [&](const std::string& path) {
      return path == retired || path.starts_with(retired + '/');
    });
  }
  EXPECT_THAT(gone, ::testing::IsEmpty());
}

TEST(ReleasedOpenApi, VersionOfTheDocument_IsThatOfThisRelease) {
  std::string version;
  std::ifstream("VERSION") >> version;
  const auto document = json::Document::parse(std::string(openapi_document()), 64);
  EXPECT_EQ(document.value().root().find("info")->find("version")->as_string(), version);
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
