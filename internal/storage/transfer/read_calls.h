#pragma once
// ReadCalls is the interface through which a partition's log is read from its owner. The calls
// change nothing there. They run on the node's loop, and `node` is resolved for each call.
//
// Errors of every call:
//  - unreachable: no complete response in time; the call may or may not have taken effect.
//  - conflict (409): the named move is not in force there.
//  - not_owner: that node does not own the partition.
//  - not_found: the segment is gone, or there is no such partition.
//  - gone: the topic has another incarnation.
//  - unavailable: try again.
//  - invalid_argument.
#include <string>

#include "internal/core/model/operations/listing.h"
#include "pkg/async/task.h"
#include "pkg/base/result.h"

namespace narad::transfer {

inline constexpr Nanos kListingDeadline = std::chrono::seconds(10);
inline constexpr Nanos kChunkDeadline = std::chrono::seconds(30);

class ReadCalls {
 public:
  virtual ~ReadCalls() = default;
  // Returns the owner's segments, high watermark and consumer state. Here and in chunk() and
  // digests(), move_id 0 reads outside of any move.
  virtual Task<Result<Listing>> listing(std::string node, MoveRef move) = 0;
  // Returns up to `length` committed bytes from `from`; fewer at the end of the committed data.
  virtual Task<Result<std::string>> chunk(std::string node, MoveRef move, Offset base,
                                          std::uint64_t from, std::uint64_t length) = 0;
  // Returns a segment's block digests: within a move, of the bytes as they were written; with
  // move_id 0, of the bytes as the owner reads them from its device now.
  virtual Task<Result<SegmentDigests>> digests(std::string node, MoveRef move, Offset base) = 0;
};

}  // namespace narad::transfer
