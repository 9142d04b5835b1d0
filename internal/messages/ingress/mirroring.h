#pragma once
// The interface through which the ingress WAL uses its mirrors (internal/replication/mirror). Used
// on the node's loop.
#include <memory>
#include <span>

#include "internal/core/model/messages/message.h"
#include "pkg/async/event.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::ingress {

// The copies of one group of records, on their way to other nodes.
class GroupCopies {
 public:
  virtual ~GroupCopies() = default;
  // Returns whether any of the records was sent. REQUIRES: they belong to the group.
  virtual bool any_sent(Sequence first, std::size_t count) const = 0;
  // Waits until enough mirrors have synced each of the records. Fails with unknown_outcome.
  virtual Task<Result<void>> confirmed(Sequence first, std::size_t count) = 0;
};

class Mirrors {
 public:
  virtual ~Mirrors() = default;
  // Returns whether the message must wait, because the links have enough to carry. `staged_bytes`
  // are about to be sent.
  virtual bool holds_back(const Message& message, std::uint64_t staged_bytes) const = 0;
  // Notified when that may have changed.
  virtual Event& window_changed() = 0;
  // Whether so many nodes have failed to store a copy that the message may not get enough.
  virtual bool is_in_doubt(const Message& message) const = 0;
  // Asks those nodes whether they would store the messages now, without sending them. Fails with
  // unavailable if too few would. REQUIRES: the messages belong to one topic.
  virtual Task<Result<void>> find_room(std::span<const MessagePtr> messages) = 0;
  // Begins to copy those messages that need it. They have consecutive sequences. Returns null if
  // none does. Called as the group's own write begins.
  virtual std::shared_ptr<GroupCopies> send(OriginId origin, Sequence first,
                                            std::span<const MessagePtr> messages) = 0;
};

}  // namespace narad::ingress
