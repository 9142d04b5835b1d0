#pragma once
// Checks with a partition's owner that it still has the history of a local copy (staging_history.h
// explains why it might not). Used before a staged copy is extended or removed, and before a stale
// copy is removed. Runs on the node's loop.
#include <functional>
#include <string>
#include <vector>

#include "internal/storage/transfer/read_calls.h"
#include "internal/storage/transfer/staging_rules.h"
#include "pkg/env/env.h"

namespace narad::transfer {

struct CopyInQuestion {
  std::string owner;      // node that is asked
  MoveRef move;           // id 0: outside of any move
  std::string directory;  // of the copy
  LogId log{0};
  std::vector<StagedSegment> segments;  // in the order in which they are asked about
  bool may_be_deleted = false;  // the copy may be deleted next, so damage at the owner counts too
};

// Returns a description of the difference, or an empty string if the owner has all of the copy. The
// caller judges the segments that are not in the owner's `listing`. If the owner removes a listed
// one meanwhile, this fails. Calls `go_on` before each segment and returns `cancelled` if it
// returns false. Other errors come from the owner or the disk.
Task<Result<std::string>> compare_histories(Env& env, ReadCalls& owners, CopyInQuestion copy,
                                            const Listing& listing, std::function<bool()> go_on);

}  // namespace narad::transfer
