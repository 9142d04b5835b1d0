#include "internal/messages/queue_admin/absent_wal.h"

#include <cstdint>
#include <utility>

#include "pkg/base/text.h"

namespace narad::queue_admin {
namespace {

constexpr std::uint64_t kMirrorWaitLevel = 15;  // of the call /peer/v1/mirror/wait

}  // namespace

Result<void> check_mirrors_cover(const metastore::State& state, const Topic& topic,
                                 const std::string& node) {
  const auto doubt = [](std::string why) { return Error(Errc::unavailable, std::move(why)); };
  const metastore::TopicRow* row = state.topics.find(topic.name);
  if (row == nullptr || row->topic.incarnation != topic.incarnation) return no_such_topic();
  const metastore::Member* member = state.members.find(node);
  if (member == nullptr || state.members.size() < 2 || row->topic.min_in_sync < 2)
    return doubt("the topic's messages have no mirrors");
  // Nothing records when a WAL has dispatched the messages from before that change.
  if (row->topic.mirrored_since != RaftIndex(0))
    return doubt("the messages from before the topic's min_in_sync was raised have no mirrors");
  if (state.feature_level < kMirrorWaitLevel)
    return doubt(cat("mirrors can vouch for it only from feature level ", kMirrorWaitLevel));
  std::string lost;
  state.tombstones.for_each([&](const auto& gone) {
    if (!gone->was_empty && gone->removed_at > member->outlived) lost = gone->id;
  });
  if (!lost.empty()) return doubt(cat("the removed node ", lost, " may have been its mirror"));
  return ok();
}

}  // namespace narad::queue_admin
