#pragma once
// The owner's side of a copy: the segments, committed bytes and digests of an open log, which
// answer the calls in read_calls.h. The caller decides who may read, and keeps the log open. Runs
// on the node's loop.
#include <string>

#include "internal/core/model/operations/listing.h"
#include "internal/storage/partition_log/partition.h"

namespace narad::transfer {

struct ServedLog {
  TopicPartition partition;
  Partition& log;
  std::string directory;
};

// Sets the log id and the segments of a listing. The active segment gets no modification time,
// because only its file has one.
void list_segments(Listing& listing, const seglog::LogView& view);
std::string active_path(const std::string& directory, const seglog::LogView& view);

// Returns up to `length` committed bytes of a segment. Errors: `not_found` if retention deleted the
// segment; `invalid_argument` if `from` is beyond the committed bytes; `unavailable`.
Task<Result<std::string>> serve_chunk(Env& env, ServedLog served, Offset base, std::uint64_t from,
                                      std::uint64_t length);
// Returns the block digests of a segment as it was written or, with `reread`, as the device has it
// now. Errors: `not_found` and `unavailable`, as above.
Task<Result<SegmentDigests>> serve_digests(Env& env, ServedLog served, Offset base, bool reread);

// Converts a disk error for a response. It does not prove that the data is gone, so the caller
// should retry.
Error as_unavailable(const Error& e);

}  // namespace narad::transfer
