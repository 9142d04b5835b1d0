#include "internal/messages/schemas/schemas.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "internal/core/metrics/narad_metrics.h"
#include "internal/frontend/api/api_for_test.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"
#include "pkg/jsonschema/schema.h"

namespace narad::api {
namespace {

// Notes the jobs that pass through it to the simulator.
class WatchedJobs final : public Blocking {
 public:
  explicit WatchedJobs(Blocking& inner) : inner_(inner) {}
  void run(const char* name, UniqueFunction job, VoidHandler handler) override {
    names.emplace_back(name);
    most_at_once = std::max(most_at_once, ++running_);
    inner_.run(name, UniqueFunction([this, job = std::move(job)]() mutable {
                 job();
                 --running_;
               }),
               std::move(handler));
  }
  std::vector<std::string> names;
  int most_at_once = 0;

 private:
  Blocking& inner_;
  int running_ = 0;
};

// A schema that takes about 2^levels * 5 steps for any value, and accepts integers.
std::string doubling_schema(int levels) {
  std::string definitions;
  for (int i = 0; i < levels; ++i) {
    const std::string next = cat(R"({"$ref":"#/$defs/d)", i + 1, R"("})");
    definitions += cat("\"d", i, R"(":{"allOf":[)", next, ",", next, "]},");
  }
  return cat(R"({"$ref":"#/$defs/d0","$defs":{)", definitions, "\"d", levels,
             R"(":{"type":"integer"}}})");
}

// Valid, but beyond the limit on the memory of a new schema.
std::string costly_schema() {
  std::string pattern = "^";
  for (int i = 0; i < 700; ++i) pattern += "[{1000}]";  // priced like a repetition
  return cat(R"({"pattern":")", pattern, "\"}");
}

metastore::TopicRowPtr row_with_schema(std::string text) {
  metastore::TopicRow row;
  row.topic.name = "orders";
  row.schemas.push_back(std::make_shared<const metastore::SchemaVersion>(
      metastore::SchemaVersion{1, std::move(text)}));
  return std::make_shared<const metastore::TopicRow>(std::move(row));
}

metrics::Registry& with_narad_metrics(metrics::Registry& registry) {
  declare_narad_metrics(registry);
  return registry;
}

struct ValidationRig {
  using Verdict = Result<std::optional<schemas::InvalidPayload>>;

  sim::Solo solo;
  Env& real = solo.env();
  WatchedJobs jobs{real.blocking};
  Env env{real.executor, real.clock, real.timers,  real.random,  real.fs,     jobs,
          real.net,      real.log,   real.process, real.signals, real.parking};
  metrics::Registry registry;
  schemas::SchemaCache cache{env};
  schemas::PayloadValidator validator{env, with_narad_metrics(registry), cache};

  Task<Verdict> start(metastore::TopicRowPtr row, std::vector<std::string_view> payloads) {
    return validator.validate(std::move(row), std::move(payloads), nullptr);
  }
  Verdict validate(metastore::TopicRowPtr row, std::vector<std::string_view> payloads) {
    return solo.run([&](Env&) { return start(row, payloads); });
  }
  void run(ConcurrentTasks& tasks) {
    solo.run([&](Env&) { return tasks.run(); });
  }
};

TEST(PayloadValidator, CheapSchemaAndPayload_NeedNoJob) {
  ValidationRig rig;
  const auto row = row_with_schema(R"({"required":["id"]})");
  EXPECT_FALSE(rig.validate(row, {R"({"id":1})"}).value());
  EXPECT_EQ(rig.validate(row, {R"({"id":1})", "{}"}).value().value().index, 1u);
  EXPECT_THAT(rig.jobs.names, testing::IsEmpty());
}

TEST(PayloadValidator, SmallButExpensivePayloads_ContinueInAJobWithTheSameVerdict) {
  ValidationRig rig;
  const auto row = row_with_schema(doubling_schema(12));
  std::vector<std::string_view> payloads(20, "1");
  EXPECT_FALSE(rig.validate(row, payloads).value());
  EXPECT_THAT(rig.jobs.names, testing::ElementsAre("schema check"));
  payloads[17] = "null";
  const schemas::InvalidPayload invalid = rig.validate(row, payloads).value().value();
  EXPECT_EQ(invalid.index, 17u);
  EXPECT_THAT(invalid.error.text(), testing::HasSubstr("expected an integer"));
}

TEST(PayloadValidator, ExpensiveRequests_RunTwoAtATimeAndLetALaterOneThrough) {
  ValidationRig rig;
  const auto heavy = row_with_schema(doubling_schema(15));
  const std::string large = cat('"', std::string(40'000, 'a'), '"');
  ConcurrentTasks all(rig.env);
  const auto first = all.add(rig.start(heavy, std::vector<std::string_view>(30, "1")));
  const auto second = all.add(rig.start(heavy, std::vector<std::string_view>(30, "1")));
  bool overtook = false;
  struct Later {
    static Task<bool> run(Task<ValidationRig::Verdict> task, std::function<void()> then) {
      const auto verdict = co_await std::move(task);
      then();
      co_return verdict && !verdict.value();
    }
  };
  const auto later = all.add(Later::run(rig.start(row_with_schema("true"), {large}),
                                        [&] { overtook = !*first || !*second; }));
  rig.run(all);
  EXPECT_FALSE(first->value().value());
  EXPECT_TRUE(later->value());
  EXPECT_TRUE(overtook);
  EXPECT_GT(rig.jobs.names.size(), 3u);
  EXPECT_EQ(rig.jobs.most_at_once, 2);
}

TEST(SchemaCache, ExpensiveSchema_IsLoadedInOneJobForAllWaitingRequests) {
  ValidationRig rig;
  const auto row = row_with_schema(R"({"pattern":"^[a-z]+$"})");
  ConcurrentTasks all(rig.env);
  const auto valid = all.add(rig.start(row, {R"("abc")"}));
  const auto invalid = all.add(rig.start(row, {R"("ABC")"}));
  rig.run(all);
  EXPECT_FALSE(valid->value().value());
  EXPECT_TRUE(invalid->value().value());
  EXPECT_THAT(rig.jobs.names, testing::ElementsAre("schema load"));
}

TEST(SchemaCache, NewSchemas_AreCompiledOneAtATimeAndTheLastIsReused) {
  ValidationRig rig;
  ConcurrentTasks all(rig.env);
  all.add(rig.cache.compile_new(R"({"pattern":"a"})", false, false));
  all.add(rig.cache.compile_new(R"({"pattern":"b"})", false, false));
  rig.run(all);
  EXPECT_TRUE(rig.validate(row_with_schema(R"({"pattern":"b"})"), {R"("a")"}).value());
  EXPECT_THAT(rig.jobs.names, testing::ElementsAre("schema compilation", "schema compilation"));
  EXPECT_EQ(rig.jobs.most_at_once, 1);
}

TEST(SchemaCache, BeyondItsMemory_DropsTheLeastRecentlyUsed) {
  ValidationRig rig;
  schemas::SchemaCache cache(rig.env, 2 * jsonschema::Schema::compile("{}").value().memory_bytes());
  const auto a = row_with_schema("{}"), b = row_with_schema("{}"), c = row_with_schema("{}");
  for (const auto& row : {a, b, a, c}) {
    ASSERT_TRUE(rig.solo.run([&](Env&) { return cache.load(row); }));
  }
  EXPECT_NE(cache.find(*a), nullptr);
  EXPECT_EQ(cache.find(*b), nullptr);
  EXPECT_NE(cache.find(*c), nullptr);
}

TEST(SchemaCost, BatchBeyondTheBudget_Is413AndBlamesNoMessage) {
  Fixture f;
  f.topic("orders");
  // Only a lenient version may have so many paths.
  const Incarnation incarnation = f.broker.view()->topics.find("orders")->topic.incarnation;
  f.broker.apply(metastore::PutSchema{"orders", incarnation, 1, doubling_schema(18)});
  std::string batch = R"({"messages":[{"payload":1})";
  for (int i = 0; i < 150; ++i) batch += R"(,{"payload":1})";
  const auto refused = f.post("/v1/topics/orders/produce/batch", batch + "]}");
  EXPECT_EQ(refused.status, 413);
  EXPECT_THAT(f.error(refused), testing::StartsWith("the batch needs more than "));
  EXPECT_TRUE(f.broker.produced.empty());
  EXPECT_EQ(f.registry.counter("narad_schema_rejections_total", {"too_complex"}).value(), 1);
  EXPECT_EQ(f.post("/v1/topics/orders/produce", "1").status, 202);
}

TEST(SchemaCost, StoredSchemaBeyondTheLimits_StillWorksAndCanBeRegisteredAgain) {
  Fixture f;
  f.topic("orders");
  const std::string change = cat(R"({"schema":)", costly_schema(), "}");
  const auto refused = f.patch("/v1/topics/orders", change);
  EXPECT_EQ(refused.status, 400);
  EXPECT_THAT(f.error(refused), testing::HasSubstr("96 MiB of memory"));
  const Incarnation incarnation = f.broker.view()->topics.find("orders")->topic.incarnation;
  f.broker.apply(metastore::PutSchema{"orders", incarnation, 1, costly_schema()});
  EXPECT_EQ(f.post("/v1/topics/orders/produce", "1").status, 202);
  EXPECT_EQ(f.post("/v1/topics/orders/produce", R"("a")").status, 400);
  EXPECT_EQ(f.patch("/v1/topics/orders", change).status, 200);
  EXPECT_EQ(f.patch("/v1/topics/orders", R"({"schema":true})").status, 200);
}

TEST(SchemaCost, CallerWhoMayNotChangeTheTopic_GetsNoSchemaCompiled) {
  SecuredFixture f;
  f.as("admin");
  f.topic("orders");
  f.add("eve", {});
  f.as("eve");
  EXPECT_EQ(f.patch("/v1/topics/orders", R"({"schema":{"pattern":"("}})").status, 403);
}

}  // namespace
}  // namespace narad::api
