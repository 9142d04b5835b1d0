#include "cmd/narad/common/readable.h"

#include <gtest/gtest.h>

namespace narad::cli {
namespace {

TEST(ReadableOutline, Quantities_AreWrittenAsTheFlagsTakeThem) {
  EXPECT_EQ(readable_outline(R"({"name":"a\u001b","parent":"","retention_ms":604800000,
                                 "visibility_timeout_ms":90500,"partitions":3})"),
            "name: a\\x1b\nretention: 7d\nvisibility_timeout: 1m30s500ms\npartitions: 3\n");
  EXPECT_EQ(readable_outline(R"({"retention_ms":0})"), "retention: forever\n");
  EXPECT_EQ(readable_outline(R"({"grants":[{"action":"produce","patterns":["a","b*"]}]})"),
            "grants: produce:a,b*\n");
}

}  // namespace
}  // namespace narad::cli
