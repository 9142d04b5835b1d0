// Fixes the bytes of the JSON messages that have no golden file.
#include <gtest/gtest.h>

#include "internal/core/wire/backlog_messages.h"
#include "internal/core/wire/disk_messages.h"
#include "internal/core/wire/fanout_messages.h"
#include "internal/core/wire/progress_messages.h"
#include "internal/core/wire/promote_messages.h"

namespace narad::wire {
namespace {

template <class T>
void expect_same_bytes(Result<T> (*decode)(std::string_view), std::string_view text) {
  const Result<T> read = decode(text);
  ASSERT_TRUE(read) << read.error().text();
  EXPECT_EQ(encode(read.value()), text);
}

TEST(SmallMessages, GrowthOfAPartition_MayHaveMoreScalesThanThisReleaseKnows) {
  const auto report = [](const std::string& growth) {
    return R"({"topics":[{"topic":"a","incarnation":"0000000000000001","partitions":[)"
           R"({"partition":2,"messages":3,"in_flight":4,"bytes":5,"age_ms":6,"growth":[)" +
           growth + "]}]}]}";
  };
  expect_same_bytes(decode_backlog_report, report("7,0,8,9"));
  EXPECT_EQ(encode(decode_backlog_report(report("7,0,8,9,10")).value()), report("7,0,8,9"));
}

TEST(SmallMessages, BytesOfReleasedVersions_AreReadAndWrittenAgain) {
  expect_same_bytes(decode_backlog_query, R"({"first":"a","last":"b"})");
  expect_same_bytes(decode_backlog_report,
                    R"({"topics":[{"topic":"a","incarnation":"0000000000000001","partitions":[)"
                    R"({"partition":2,"messages":3,"in_flight":4,"bytes":5,"age_ms":6},)"
                    R"({"partition":3,"messages":0,"in_flight":0,"bytes":0,"age_ms":0,)"
                    R"("delayed":7,"exhausted":8}]}]})");
  expect_same_bytes(decode_disk_reports,
                    R"({"disks":[{"id":"d","path":"/p","problem":"","total_bytes":1,)"
                    R"("available_bytes":2,"staged":3,"stale":4,"quarantined":5,)"
                    R"("drained":true,"fault":"full"}]})");
  expect_same_bytes(decode_fanout_query,
                    R"({"topic":"a","incarnation":"0000000000000001","applied":2})");
  expect_same_bytes(decode_fanout_report,
                    R"({"ranges":[{"partition":1,"move":2,"oldest":3,"hwm":4}],)"
                    R"("cursors":[{"partition":5,"epoch":"0000000000000006","lag":7}]})");
  expect_same_bytes(decode_progress,
                    R"({"generation":1,"serial":2,"disk":"d","replica":"0000000000000003",)"
                    R"("raft_index":4,"wal_end":5,"wal_dispatched":6,"partitions":[{"topic":"a",)"
                    R"("partition":7,"incarnation":"0000000000000008","move":9,)"
                    R"("log":"000000000000000a","hwm":11}]})");
  expect_same_bytes(decode_promote_request,
                    R"({"topic":"a","partition":1,"accept_loss":true,"by":"u","move_id":2,)"
                    R"("dead_mark":3,"records":0})");
  expect_same_bytes(decode_promotion,
                    R"({"outcome":"planned","rule":"r","detail":"d","source":"s","target":"t",)"
                    R"("move_id":1,"dead_mark":2,"wait_ms":3,"first":4,"end":5,"records":6,)"
                    R"("source_hwm":7,"acked_below":8,"missing_records":9,)"
                    R"("missing":[{"from":10,"to":11}]})");
}

}  // namespace
}  // namespace narad::wire
