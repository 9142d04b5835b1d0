// keep_acked_ms, the limits on a topic's size and fanout_only, in requests and in files.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "internal/frontend/api/api_for_test.h"

namespace narad::api {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

struct SpaceFixture : Fixture {
  http::Response create(std::string_view name, std::string_view more = "") {
    return post("/v1/topics", cat(R"({"name":")", name, '"', more, '}'));
  }
  std::string changed(std::string body) { return patch("/v1/topics/t", std::move(body)).body; }
  std::int64_t kept(const std::string& name) const {
    return broker.view()->topics.find(name)->topic.keep_acked;
  }
};

TEST(KeepAcked, NewTopicWithAShortRetention_FollowsItUnlessThatIsForeverOrTheRequestSaysOtherwise) {
  SpaceFixture f;
  EXPECT_THAT(f.create("t", R"(,"retention_ms":3600000)").body,
              HasSubstr(R"("keep_acked_ms":3600000,"keep_acked_follows_retention":true)"));
  EXPECT_THAT(f.changed(R"({"retention_ms":9000000})"), HasSubstr(R"("keep_acked_ms":9000000,)"));
  EXPECT_THAT(f.changed(R"({"retention_ms":-1})"),
              AllOf(Not(HasSubstr(R"("keep_acked)")),
                    HasSubstr(R"("warnings":["acked messages are not freed)")));
  EXPECT_EQ(f.kept("t"), kKeepAckedAsRetention);
  ASSERT_EQ(f.create("forever", R"(,"retention_ms":-1)").status, 201);
  EXPECT_EQ(f.kept("forever"), 0);
  ASSERT_EQ(f.create("off", R"(,"keep_acked_ms":null)").status, 201);
  EXPECT_EQ(f.kept("off"), 0);
}

TEST(Surprises, RetentionOfForeverOrAMaximumWithoutAMultiplier_AreWarnedOfOnce) {
  SpaceFixture f;
  EXPECT_THAT(f.create("t", R"(,"retention_ms":-1,"redelivery_backoff_ms":0)").body,
              HasSubstr("kept forever too"));
  EXPECT_THAT(f.changed(R"({"redelivery_backoff_ms":10000,"redelivery_backoff_max_ms":60000})"),
              AllOf(HasSubstr("the backoff stays at 10s"), Not(HasSubstr("kept forever"))));
  EXPECT_THAT(f.changed(R"({"visibility_timeout_ms":5000})"), Not(HasSubstr("warnings")));
  EXPECT_THAT(f.create("archive", R"(,"retention_ms":-1,"keep_acked_ms":null)").body,
              Not(HasSubstr("warnings")));
}

TEST(KeepAcked, TieredTopic_GetsNoDefaultAndInheritsNothingBeyondItsRetention) {
  const SpaceFixture f;
  metastore::TopicSpec spec;
  spec.retention_ms = 5000;
  spec.local_retention_ms = 1000;
  EXPECT_EQ(metastore::default_keep_acked(spec), 0);
  Topic parent;
  parent.keep_acked = 5000;
  EXPECT_EQ(metastore::default_keep_acked(spec, &parent), 0);
  parent.local_retention_ms = 1000;
  for (const auto& [own, inherited] : {std::pair(5000, 5000), {5001, 0}, {-1, 0}}) {
    parent.keep_acked = own;
    EXPECT_EQ(metastore::default_keep_acked(spec, &parent), inherited);
  }
}

TEST(KeepAcked, OnlyAReplica_TakesItsParentsValue) {
  SpaceFixture f;
  for (const std::string_view value : {"null", "0", "-1"}) {
    const std::string parent = cat("p", value);
    ASSERT_EQ(f.create(parent, cat(R"(,"keep_acked_ms":)", value)).status, 201);
    const std::string link = cat(R"(,"parent":")", parent, '"');
    ASSERT_EQ(f.create(parent + "-copy", link + R"(,"replica":true)").status, 201);
    ASSERT_EQ(f.create(parent + "-child", link).status, 201);
    EXPECT_EQ(f.kept(parent + "-copy"), f.kept(parent));
    EXPECT_EQ(f.kept(parent + "-child"), 3'600'000);
  }
}

TEST(KeepAcked, EachValue_IsShownAsItWasSent) {
  SpaceFixture f;
  f.topic("t", R"(,"retention_ms":7200000)");
  for (const std::string_view value : {"0", "-1", "1", "9223372036854775807"}) {
    const std::string member = cat(R"("keep_acked_ms":)", value, '}');
    EXPECT_THAT(f.changed('{' + member), HasSubstr(member));
  }
  EXPECT_THAT(f.changed(R"({"keep_acked_ms":"retention"})"), HasSubstr("follows_retention"));
  EXPECT_THAT(f.changed(R"({"keep_acked_ms":null})"), Not(HasSubstr("keep_acked")));
}

TEST(KeepAcked, AnyOtherValue_IsRefusedWithTheValidForms) {
  SpaceFixture f;
  f.topic("t");
  for (const char* value :
       {"-2", "-3", "1.5", R"("1h")", R"("5")", "true", "[]", "9223372036854775808"}) {
    EXPECT_THAT(f.changed(cat(R"({"keep_acked_ms":)", value, '}')),
                HasSubstr("keep_acked_ms must be a whole number of milliseconds"))
        << value;
  }
}

TEST(SpaceSettings, Limits_AreShownWhileTheyAreOn) {
  SpaceFixture f;
  const std::string on =
      R"("max_backlog_messages":5,"max_size_bytes":10737418240,"fanout_only":true)";
  EXPECT_THAT(f.create("t", ',' + on).body, HasSubstr(on));
  EXPECT_THAT(f.changed(R"({"max_size_bytes":-1})"), HasSubstr("must not be negative"));
  EXPECT_THAT(f.changed(R"({"max_backlog_messages":0,"max_size_bytes":0,"fanout_only":false})"),
              AllOf(HasSubstr(R"("name")"), Not(HasSubstr("max_backlog")),
                    Not(HasSubstr("max_size")), Not(HasSubstr("fanout_only"))));
}

TEST(SpaceSettings, ExportAndImport_ReproduceEveryState) {
  SpaceFixture first, second;
  const http::Response imported = first.post("/v1/cluster/import", R"({"topics":[
      {"name":"default"}, {"name":"off","keep_acked_ms":null}, {"name":"zero","keep_acked_ms":0},
      {"name":"copy","parent":"zero","replica":true}, {"name":"forever","keep_acked_ms":-1},
      {"name":"idle","retention_ms":0,"keep_acked_ms":"retention"},
      {"name":"all","keep_acked_ms":5,"max_backlog_messages":6,"max_size_bytes":7,"fanout_only":true}]})");
  ASSERT_EQ(imported.status, 200) << imported.body;
  const std::string file = first.post("/v1/cluster/export").body;
  ASSERT_EQ(second.post("/v1/cluster/import", file).status, 200);
  EXPECT_EQ(second.post("/v1/cluster/export").body, file);
  EXPECT_THAT(file, HasSubstr(R"("max_backlog_messages":6,"max_size_bytes":7,"fanout_only":true)"));
  for (const auto& [name, kept] : {std::pair("default", std::int64_t{3'600'000}),
                                   {"off", 0},
                                   {"zero", kKeepAckedNone},
                                   {"copy", kKeepAckedNone},
                                   {"forever", kKeepAckedForever},
                                   {"idle", kKeepAckedAsRetention},
                                   {"all", 5}}) {
    EXPECT_EQ(second.kept(name), kept) << name;
  }
  EXPECT_THAT(
      second.post("/v1/cluster/import", R"({"topics":[{"name":"zero","keep_acked_ms":null}]})")
          .body,
      HasSubstr("keep_acked_ms 0 to null"));
}

TEST(ChangeTopic, DryRun_ShowsTheResultOrTheRefusalAndChangesNothing) {
  SpaceFixture f;
  ASSERT_EQ(f.create("t", R"(,"partitions":2)").status, 201);
  const metastore::ViewPtr before = f.broker.view();
  const std::string target = "/v1/topics/t?dry_run=true";
  EXPECT_THAT(
      f.patch(target, R"({"partitions":3,"retention_ms":3600000,"schema":{}})").body,
      AllOf(HasSubstr(R"("partitions":3,"retention_ms":3600000)"), HasSubstr(R"("dry_run":true)")));
  EXPECT_EQ(f.patch(target, R"({"partitions":1})").status, 400);
  EXPECT_EQ(f.patch("/v1/topics/t?dry_run=maybe", R"({"partitions":3})").status, 400);
  EXPECT_EQ(f.patch("/v1/topics/t?dryrun=true", R"({"partitions":3})").status, 400);
  EXPECT_EQ(f.broker.view(), before);
}

}  // namespace
}  // namespace narad::api
