// A node among other programs: ones that open its SQLite files, and a low limit on open files.
#include <gtest/gtest.h>
#include <sqlite3.h>

#include <deque>

#include "cmd/narad/e2e/cluster.h"
#include "pkg/base/text.h"

namespace narad::e2e {
namespace {

using namespace std::chrono_literals;

// What the sqlite3 shell does for one query. Closing checkpoints the write-ahead log and deletes
// it.
int query(const std::string& path, const char* sql, std::string& first_column) {
  const auto keep = [](void* out, int, char** values, char**) {
    *static_cast<std::string*>(out) = values[0];
    return 0;
  };
  sqlite3* db = nullptr;
  int code = sqlite3_open(path.c_str(), &db);
  if (code == SQLITE_OK) code = sqlite3_exec(db, sql, keep, &first_column, nullptr);
  sqlite3_close(db);
  return code;
}

int select_from(const std::string& path) {
  std::string count;
  return query(path, "SELECT count(*) FROM sqlite_master", count);
}

class SqliteReader : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(broker.start()) << broker.why();
    for (int n = 0; n < kTopics; ++n) broker.create_topic(cat("t", n), 1);
    ASSERT_EQ(broker.client().post("/v1/topics/t0/produce", "kept")->status, 202);
  }
  std::vector<int> select_from_all() {
    return {select_from(dir / "data/metastore/raft.1.db"),
            select_from(dir / "data/metastore/state.1.db")};
  }
  void expect_to_start_with_everything() {
    ASSERT_TRUE(broker.start()) << broker.why();
    for (int n = 0; n < kTopics; ++n) EXPECT_TRUE(knows_topic(broker, cat("t", n))) << n;
    EXPECT_EQ(broker.client().get("/v1/topics/t0/consume?wait=10s")->status, 200);
  }

  static constexpr int kTopics = 20;
  TempDir dir;
  Broker broker{dir / "data"};
};

TEST_F(SqliteReader, WhileTheNodeRuns_IsLockedOut) {
  EXPECT_EQ(select_from_all(), (std::vector{SQLITE_BUSY, SQLITE_BUSY}));
  broker.kill9();
  expect_to_start_with_everything();
}

TEST_F(SqliteReader, AfterACrash_DoesNoHarm) {
  broker.kill9();
  EXPECT_EQ(select_from_all(), (std::vector{SQLITE_OK, SQLITE_OK}));
  expect_to_start_with_everything();
}

// Release 0.1.0 reads formats up to 1 and 2, and refuses to start on others.
TEST_F(SqliteReader, AfterAStop_SeesFormatsThatTheFirstReleaseRefuses) {
  ASSERT_TRUE(broker.terminate());
  for (const auto& [name, format] : {std::pair{"raft.1.db", "2"}, {"state.1.db", "3"}}) {
    std::string found;
    EXPECT_EQ(query(dir / cat("data/metastore/", name), "PRAGMA user_version", found), SQLITE_OK);
    EXPECT_EQ(found, format) << name;
  }
  expect_to_start_with_everything();
}

BrokerOptions with_descriptors(int limit) {
  BrokerOptions options;
  options.wrapper = {"prlimit", cat("--nofile=", limit, ":", limit)};
  return options;
}

TEST(FewDescriptors, MorePartitionsThanFit_EveryMessageIsDelivered) {
  constexpr int kPartitions = 100;
  TempDir dir;
  Broker broker(dir / "data", with_descriptors(128));
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", kPartitions);
  Http http(broker.port());
  for (int p = 0; p < kPartitions; ++p) {
    ASSERT_EQ(http.post(cat("/v1/topics/t/produce?partition=", p), cat("m", p))->status, 202);
  }
  std::set<std::string> delivered;
  const auto take_one = [&] {
    const auto got = http.get("/v1/topics/t/consume?wait=1s");
    if (got && got->status == 200) {
      delivered.insert(text_field(got->body, "payload"));
      http.post("/v1/topics/t/ack?receipt_handle=" +
                url_encode(text_field(got->body, "receipt_handle")));
    }
    return delivered.size() == kPartitions;
  };
  EXPECT_TRUE(soon(take_one, 120s)) << delivered.size();
  EXPECT_EQ(broker.log().find("Too many open files"), std::string::npos);
}

TEST(FewDescriptors, MoreConnectionsThanFit_HealthIsAnsweredAndPartitionsOpen) {
  TempDir dir;
  Broker broker(dir / "data", with_descriptors(128));
  ASSERT_TRUE(broker.start()) << broker.why();
  broker.create_topic("t", 1);
  broker.create_topic("quiet", 1);
  Http first(broker.port());
  ASSERT_TRUE(first.ask("GET", "/v1/topics/t/consume?wait=10s"));
  ASSERT_EQ(broker.client().post("/v1/topics/t/produce", "m")->status, 202);
  std::deque<Http> crowd;
  for (int n = 0; n < 200; ++n) {
    crowd.emplace_back(broker.port()).ask("GET", "/v1/topics/quiet/consume?wait=10s");
  }
  const auto healthy = [&] {
    const auto answer = broker.client().get("/healthz");
    return answer && answer->status == 200;
  };
  EXPECT_TRUE(soon(healthy, 60s));
  EXPECT_EQ(first.answer()->status, 200);
  EXPECT_EQ(broker.log().find("Too many open files"), std::string::npos);
}

TEST(FewDescriptors, TooFewForANode_TheStartIsRefusedWithTheRemedy) {
  TempDir dir;
  Broker broker(dir / "data", with_descriptors(64));
  EXPECT_FALSE(broker.start());
  EXPECT_NE(broker.why().find("ulimit -n"), std::string::npos) << broker.why();
}

}  // namespace
}  // namespace narad::e2e
