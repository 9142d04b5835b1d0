#pragma once
// The deletions of messages by id that were made while an ingress WAL might still hold a copy, and
// the rules that tell such a copy from a later message with the same id. Pure.
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "internal/cluster/metastore/row_map.h"
#include "internal/core/model/messages/message.h"

namespace narad::metastore {

// In the whole cluster. apply() depends on it, so it must not change.
inline constexpr std::size_t kDeletionsKept = 65'536;
// A deletion covers only what was accepted at least this long before it is proposed. One wrong
// clock puts a node's confirmed time less than that from the others' (cluster::NodeClock).
inline constexpr std::chrono::milliseconds kDeletionClockMargin = std::chrono::seconds(4);

struct Deletion {
  std::string id;        // deletion_key()
  UnixMillis before{0};  // it covers the copies that were accepted before this time
  std::string_view key() const { return id; }
};
std::string deletion_key(Incarnation topic, const MessageId& id);

class Deletions {
 public:
  const RowMap<Deletion>& rows() const { return rows_; }
  // Of two times for one key, the later holds. Beyond kDeletionsKept, the earliest row is
  // forgotten.
  void put(std::shared_ptr<const Deletion> row);

  // Removes the covered records from a batch that comes from a WAL or a mirror.
  void drop_covered(CommitBatch& batch) const;
  // Replaces a message that is being accepted, if its time might let an earlier deletion cover it.
  // `now` is unset if the node's clock may be wrong. The time is then negated, and never covered.
  void correct_accept_time(MessagePtr& message, std::optional<UnixMillis> now) const;

  void check_invariants() const;

 private:
  struct ByTime {
    std::string id;  // 16 hex digits of the time, and then the row's key
    std::string_view key() const { return id; }
  };
  // Returns the deletion that covers the message if it was accepted at `at`, or null.
  const Deletion* covering(const Message& message, UnixMillis at) const;

  RowMap<Deletion> rows_;
  RowMap<ByTime> by_time_;
  UnixMillis latest_{0};  // of all rows; a newer message needs no lookup
};

}  // namespace narad::metastore
