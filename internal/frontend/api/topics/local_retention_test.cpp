// Tests of tiered topics in the API.
#include <gmock/gmock.h>

#include "internal/core/model/feature_level.h"
#include "internal/frontend/api/api_for_test.h"
#include "internal/frontend/api/schema_for_test.h"

namespace narad::api {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

struct WithStore : Fixture {
  WithStore() { broker.apply(metastore::SetStoreId{5}); }
  // Both return the status and the body.
  std::string create(std::string_view name, std::string_view fields) {
    const auto r = post("/v1/topics", cat(R"({"partitions":1,"name":")", name, "\",", fields, '}'));
    return cat(r.status, ' ', r.body);
  }
  std::string change(std::string_view fields) {
    const auto r = patch("/v1/topics/t", cat('{', fields, '}'));
    return cat(r.status, ' ', r.body);
  }
};

TEST(LocalRetention, CreateAndChange_ShowItOnlyWhileItIsSet) {
  WithStore f;
  EXPECT_THAT(f.create("t", R"("local_retention_ms":1000)"),
              ContainsRegex(R"(^201 .*"local_retention_ms":1000,)"));
  EXPECT_THAT(f.change(R"("local_retention_ms":2000)"), HasSubstr(R"("local_retention_ms":2000,)"));
  EXPECT_THAT(f.change(R"("retention_ms":-1)"), HasSubstr(R"("local_retention_ms":2000,)"));
  EXPECT_THAT(f.change(R"("local_retention_ms":0)"), testing::StartsWith("200 "));
  EXPECT_THAT(f.get("/v1/topics/t").body, Not(ContainsRegex("local_retention|remote_|upload_lag")));
}

TEST(LocalRetention, BadValue_Is400WithTheLimit) {
  WithStore f;
  f.topic("t");
  for (const auto& [fields, problem] :
       {std::pair(R"("local_retention_ms":999)", "at least 1000"),
        std::pair(R"("local_retention_ms":-1)", "at least 1000"),
        std::pair(R"("local_retention_ms":"1h")", "local_retention_ms"),
        std::pair(R"("local_retention_ms":3600001,"retention_ms":3600000)", "must not exceed")}) {
    EXPECT_THAT(f.create("u", fields), ContainsRegex(cat("^400 .*", problem)));
    EXPECT_THAT(f.change(fields), ContainsRegex(cat("^400 .*", problem)));
  }
}

TEST(LocalRetention, Child_InheritsItOnlyAsAReplica) {
  WithStore f;
  f.create("t", R"("local_retention_ms":7200000)");
  const auto child = [&](std::string_view name, std::string_view fields) {
    const std::string response = f.create(name, cat(R"("parent":"t")", fields));
    const metastore::TopicRow* row = f.broker.view()->topics.find(name);
    EXPECT_NE(row, nullptr) << response;
    return row != nullptr ? row->topic.local_retention_ms : -1;
  };
  EXPECT_EQ(child("plain", ""), 0);
  EXPECT_EQ(child("tiered", R"(,"local_retention_ms":1000)"), 1000);
  EXPECT_EQ(child("copy", R"(,"replica":true)"), 7'200'000);
  EXPECT_EQ(child("short", R"(,"replica":true,"retention_ms":3600000)"), 3'600'000);
  EXPECT_EQ(child("local", R"(,"replica":true,"local_retention_ms":0)"), 0);
}

TEST(LocalRetention, PartitionStats_ShowTheObjectsAlsoAfterItIsTurnedOff) {
  WithStore f;
  f.create("t", R"("local_retention_ms":1000)");
  metastore::TopicRow row = *f.broker.view()->topics.find("t");
  row.assignments[0].remote = {.end = Offset(10), .last = 1, .segments = 2, .bytes = 300};
  f.broker.store_row(row);
  PartitionStat& stat = f.broker.partial_stats.emplace().emplace_back();
  stat.upload_lag_bytes = 7;
  stat.upload_lag_ms = 9;
  const std::string body = f.get("/v1/topics/t").body;
  expect_fits("TopicWithStats", body);
  EXPECT_THAT(
      body,
      HasSubstr(
          R"("remote_bytes":300,"remote_segments":2,"upload_lag_bytes":7,"upload_lag_ms":9)"));
  f.change(R"("local_retention_ms":0)");
  EXPECT_THAT(f.get("/v1/topics/t").body, HasSubstr(R"("remote_bytes":300)"));
}

}  // namespace
}  // namespace narad::api
