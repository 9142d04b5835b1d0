#pragma once
// UnboundSources finds the topics whose dead-letter topic was deleted, by the name that it had. It
// examines only the topics that have changed since its last call. Pure.
#include <map>
#include <set>

#include "internal/cluster/metastore/state.h"

namespace narad::sqs {

class UnboundSources {
 public:
  std::vector<metastore::TopicRowPtr> of(const metastore::State& state, std::string_view target) {
    state.topics.for_each_since(seen_, [this](const metastore::TopicRowPtr& row) {
      if (is_unbound(row->topic)) sources_[row->topic.dead_letter_topic].insert(row->topic.name);
    });
    seen_ = state.topics;
    std::vector<metastore::TopicRowPtr> found;
    const auto listed = sources_.find(target);
    if (listed == sources_.end()) return found;
    std::erase_if(listed->second, [&](const std::string& name) {
      metastore::TopicRowPtr row = state.topics.get(name);
      if (!row || !is_unbound(row->topic) || row->topic.dead_letter_topic != target) return true;
      found.push_back(std::move(row));
      return false;
    });
    if (found.empty()) sources_.erase(listed);
    return found;
  }

 private:
  static bool is_unbound(const Topic& topic) {
    return !topic.dead_letter_topic.empty() && topic.dead_letter_incarnation == Incarnation(0);
  }

  metastore::RowMap<metastore::TopicRow> seen_;
  std::map<std::string, std::set<std::string>, std::less<>> sources_;  // and some that were
};

}  // namespace narad::sqs
