#include "internal/messages/queue_admin/absent_wal.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "internal/cluster/metastore/rules/wal_copies.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::queue_admin {

Result<void> check_mirrors_cover(const metastore::State& state, const Topic& topic,
                                 const std::string& node) {
  const auto doubt = [](std::string why) { return Error(Errc::unavailable, std::move(why)); };
  const metastore::TopicRow* row = state.topics.find(topic.name);
  if (row == nullptr || row->topic.incarnation != topic.incarnation) return no_such_topic();
  const metastore::Member* member = state.members.find(node);
  if (member == nullptr || state.members.size() < 2 || row->topic.min_in_sync < 2)
    return doubt("the topic's messages have no mirrors");
  if (state.feature_level < metastore::kWalCopiesLevel) {
    return doubt(
        cat("mirrors can vouch for it only from feature level ", metastore::kWalCopiesLevel));
  }
  if (metastore::mirrors_given(state, row->topic, *member) == 0)
    return doubt("the messages from before the topic's min_in_sync was raised have no mirrors");
  const std::vector<std::string> lost = metastore::lost_partners(state, *member);
  if (!lost.empty()) return doubt(cat(joined(lost), " may have lost the other copies"));
  return ok();
}

Result<void> check_mirror_reports(const std::map<std::string, wire::MirrorReport>& reports) {
  RaftIndex dispatched_at{0};
  for (const auto& [node, report] : reports) {
    if (report.files > 0)
      return Error(Errc::unavailable,
                   cat("node ", node, " mirrors messages that are not dispatched"));
    dispatched_at = std::max(dispatched_at, report.absent_dispatched_at);
  }
  for (const auto& [node, report] : reports) {
    if (report.restarted_at > dispatched_at)
      return Error(Errc::unavailable,
                   cat("node ", node, " has restarted since, and cannot prove that it has kept ",
                       "every copy"));
  }
  return ok();
}

}  // namespace narad::queue_admin
