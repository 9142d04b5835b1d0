#include "cmd/narad/common/outline.h"

#include <gtest/gtest.h>

namespace narad::cli {
namespace {

TEST(Outline, Members_GetALineEachAndFlatObjectsATable) {
  EXPECT_EQ(outline(R"({"name":"a\u001b","parent":"","nodes":["n1","n2"],"tags":{},
                        "stats":[{"index":0},{"index":1,"owner":"n2"}]})"),
            "name: a\\x1b\n"
            "parent: -\n"
            "nodes: n1,n2\n"
            "tags: -\n"
            "stats:\n"
            "  index  owner\n"
            "  0      -\n"
            "  1      n2\n");
}

TEST(Outline, DeeperObjectsInAnArray_BecomeAList) {
  EXPECT_EQ(outline(R"([{"user":"ann","grants":[{"action":"admin"}]},7])"),
            "- user: ann\n"
            "  grants:\n"
            "    action\n"
            "    admin\n"
            "- 7\n");
}

TEST(Outline, OtherText_IsNoOutline) { EXPECT_EQ(outline("no schema"), std::nullopt); }

}  // namespace
}  // namespace narad::cli
