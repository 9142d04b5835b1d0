#include "internal/replication/replicas/owner/consumer_merger.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "internal/replication/replicas/consumer_copy.h"
#include "internal/replication/replicas/owner/collector.h"
#include "internal/replication/replicas/owner/commits.h"
#include "internal/replication/replicas/owner/consumer_feed.h"
#include "internal/storage/fanout_cursors/cursor_rules.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/env/blocking.h"

namespace narad::replication {

void ConsumerMerger::take_offer(const PartitionReplica& from, std::string_view bytes) {
  if (bytes.empty()) return;
  // The follower's files must be replaced, or their counts would return with a change of owner.
  feed_.include_empty_state();
  Result<ConsumerCopy> offer = decode_consumer_copy(bytes, owned_.incarnation());
  if (!offer || reach_of(offer.value()) > commits_.own_log().end.offset) return;
  // Any other replica may be a former owner, which has gone on counting after it was replaced.
  const Row row = owned_.current();
  if (!collector_.lacks_acks() && (leases_.has_begun() || !row || !row->is_in_sync(from)))
    forget_counts(offer.value());
  offers_.push_back(std::move(offer).value());
  core_.set_merging(true);
  if (offers_.size() == 1) tasks_.spawn("replica owner: merge consumer state", merge_offers());
}

Task<void> ConsumerMerger::merge_offers() {
  NARAD_ASSERT(!offers_.empty());
  for (; !offers_.empty(); offers_.pop_front()) {
    // An offer refers to committed records, but a new owner learns only now that they are.
    while (log_.hwm() < reach_of(offers_.front())) co_await wakeups_.progress.wait();
    co_await merge(std::move(offers_.front()));
  }
  core_.set_merging(false);
  wakeups_.news.notify_all();
  wakeups_.progress.notify_all();
}

Task<void> ConsumerMerger::merge(ConsumerCopy offer) {
  NARAD_ASSERT(reach_of(offer) <= log_.hwm(), "acks are taken only for committed records");
  // The offer's acks include the records that were skipped. A mark below this node's own position
  // is here already, or an operator has removed it.
  const Offset frontier = owned_.delivery().stats().frontier;
  for (const Offset offset : offer.unreadable) {
    if (offset >= frontier && offset < log_.hwm()) co_await log_.mark_unreadable(offset);
  }
  bool news = owned_.delivery().adopt(offer.positions, offer.history);
  const std::vector<ChildLink> links =
      fanout::links_of(*context_.metastore.view(), owned_.id().topic);
  // No follower gets a copy during a merge, so an owner that serves must not wait for its disk.
  const auto is_known = [this](const fanout::FanoutCursor& cursor) {
    return !collector_.withholds() && feed_.has_cursor(cursor);
  };
  std::erase_if(offer.cursors, [&](const fanout::FanoutCursor& cursor) {
    return std::ranges::count(links, ChildLink{cursor.child, to_hex16(cursor.epoch)}) == 0 ||
           is_known(cursor);
  });
  if (!offer.cursors.empty()) {
    auto job = [&fs = context_.env.fs, directory = log_.directory(), parent = owned_.incarnation(),
                cursors = std::move(offer.cursors),
                which = collector_.withholds() ? Restored::later : Restored::missing] {
      return restore_cursors(fs, directory, parent, cursors, which);
    };
    const auto restored = co_await blocking(context_.env, "restore cursors", std::move(job));
    if (restored && restored.value()) {
      owned_.delivery().note_side_file_stored();
      news = true;
    }
  }
  if (news) {
    NARAD_LOG_INFO(context_.env.log, "took over consumer state that only a follower had",
                   {"partition", to_string(owned_.id())});
  }
  if (!news && !core_.consumers().empty()) co_return;
  (void)co_await feed_.capture_now(Deadline::after(context_.env, context_.options.silence));
}

}  // namespace narad::replication
