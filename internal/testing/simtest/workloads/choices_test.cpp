// Every topic setting and every route of a topic must have a generator in "swarm".
#include "internal/testing/simtest/workloads/choices.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <fstream>
#include <iterator>

#include "internal/cluster/metastore/topic_settings.h"
#include "internal/testing/simtest/workloads/family.h"

namespace narad::simtest::swarm {
namespace {

TEST(SwarmChoices, EachTopicSetting_HasAGenerator) {
  for (const metastore::TopicSetting& setting : metastore::topic_settings()) {
    EXPECT_EQ(std::ranges::count(setting_choices(), setting.name, &SettingChoice::name), 1)
        << setting.name;
  }
}

TEST(SwarmChoices, EachRouteOfATopic_HasAnOperation) {
  std::ifstream file("internal/frontend/api/openapi.json");
  const auto document = json::Document::parse({std::istreambuf_iterator<char>(file), {}}, 64);
  const json::Value paths = document.value().root().find("paths").value();
  constexpr std::string_view kTopic = "/v1/topics/{topic}";
  std::vector<std::string> routes, generated;
  for (std::size_t i = 0; i < paths.size(); ++i) {
    const json::Member path = paths.member(i);
    for (const auto& [name, method] : {std::pair("get", "GET "),
                                       {"post", "POST "},
                                       {"put", "PUT "},
                                       {"patch", "PATCH "},
                                       {"delete", "DELETE "}}) {
      if (path.name.starts_with(kTopic) && path.value.find(name))
        routes.push_back(cat(method, path.name.substr(kTopic.size())));
    }
  }
  for (const Family::Operation& operation : Family::operations())
    generated.insert(generated.end(), operation.routes.begin(), operation.routes.end());
  EXPECT_THAT(generated, ::testing::UnorderedElementsAreArray(routes));
}

}  // namespace
}  // namespace narad::simtest::swarm
