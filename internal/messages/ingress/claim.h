#pragma once
// What the ingress WAL reports to its mirrors. A plain value.
#include "internal/core/model/messages/backlog.h"
#include "pkg/base/bytes.h"

namespace narad::ingress {

// What a WAL vouches for among the records of one origin. The default vouches for nothing.
struct Claim {
  // The WAL holds or has dispatched every record of the origin below this.
  Sequence end{0};
  // These two say which records below `end` are dispatched. They describe the whole WAL, in which
  // another origin may use the sequences from `end` on.
  Sequence checkpoint{0};
  Backlog backlog;
};

// The encoding of a backlog, without its counts of records and bytes.
void write_backlog(ByteWriter& out, const Backlog& backlog);
Backlog read_backlog(ByteReader& in);

}  // namespace narad::ingress
