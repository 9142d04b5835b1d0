#pragma once
// Chooses the topics for one page of a list.
#include <string>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/query_fields.h"

namespace narad::api {

struct TopicPage {
  std::vector<metastore::TopicRowPtr> rows;
  std::string next_token;  // empty on the last page
};

// A token is the name of a topic, so the page is cut after the caller's topics have been chosen.
inline TopicPage readable_topics(const metastore::State& state, const ListQuery& query,
                                 const security::Caller& caller) {
  TopicPage page;
  for (std::string after = query.page_token;;) {
    std::vector<metastore::TopicRowPtr> rows = state.topics.after(after, query.limit + 1);
    if (rows.empty()) return page;
    after = rows.back()->topic.name;
    for (metastore::TopicRowPtr& row : rows) {
      if (!may_read(caller, row->topic)) continue;
      if (page.rows.size() == query.limit) {
        page.next_token = page.rows.back()->topic.name;
        return page;
      }
      page.rows.push_back(std::move(row));
    }
  }
}

}  // namespace narad::api
