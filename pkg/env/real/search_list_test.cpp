#include "pkg/env/real/search_list.h"

#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace narad {
namespace {

using ::testing::ElementsAre;

std::deque<std::string> queries_for(const std::string& name, const char* resolv_conf,
                                    const SearchList::Host& host = {}) {
  std::istringstream file(resolv_conf);
  return SearchList::parse(file, host).names_to_query(name);
}

TEST(SearchList, SeveralLists_TheLastCounts) {
  EXPECT_THAT(queries_for("n", "domain a\nsearch b\tc\n"), ElementsAre("n.b", "n.c", "n"));
  EXPECT_THAT(queries_for("n", "search b c\ndomain a d"), ElementsAre("n.a", "n"));
}

TEST(SearchList, CommentsAndMalformedLines_AreIgnored) {
  EXPECT_THAT(queries_for("n", "search a # b\n;search c\n\nsearch\noptions ndots:x ndots:\n"),
              ElementsAre("n.a", "n"));
}

TEST(SearchList, NameWithEnoughDots_IsTriedAloneFirst) {
  EXPECT_THAT(queries_for("n.x", "search a\n"), ElementsAre("n.x", "n.x.a"));
  EXPECT_THAT(queries_for("n.x", "search a\noptions edns0 ndots:2\n"), ElementsAre("n.x.a", "n.x"));
}

TEST(SearchList, NoList_TheHostsDomainIsSearched) {
  const SearchList::Host host{"h.a.b", "", ""};
  EXPECT_THAT(queries_for("n", "", host), ElementsAre("n.a.b", "n"));
  EXPECT_THAT(queries_for("n", "search .\n", host), ElementsAre("n"));
}

TEST(SearchList, Variables_OverrideTheFile) {
  EXPECT_THAT(queries_for("n.x", "search a\noptions ndots:1\n", {"h", "b c", "ndots:2"}),
              ElementsAre("n.x.b", "n.x.c", "n.x"));
}

}  // namespace
}  // namespace narad
