#pragma once
// What the ingress WAL and its mirrors (internal/replication/mirror) know of each other. Used on
// the node's loop.
#include <memory>
#include <span>

#include "internal/model/backlog.h"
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
  // Begins to copy those messages that need it. They have consecutive sequences. Returns null if
  // none does. Called as the group's own write begins.
  virtual std::shared_ptr<GroupCopies> send(OriginId origin, Sequence first,
                                            std::span<const MessagePtr> messages) = 0;
};

// What a WAL vouches for among the records of one origin. The default vouches for nothing.
struct Claim {
  // The WAL holds or has dispatched every record of the origin below this.
  Sequence end{0};
  // These two say which records below `end` are dispatched. They describe the whole WAL, in which
  // another origin may use the sequences from `end` on.
  Sequence checkpoint{0};
  Backlog backlog;
};

}  // namespace narad::ingress
