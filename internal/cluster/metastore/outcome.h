#pragma once
// The JSON encoding of a proposal's outcome, which the leader returns to a follower that forwarded
// the proposal. Pure.
//
//   applied:                 {"v":1,"index":17,"result":{"code":3,"text":"…","row":{"topic":{…}}}}
//   not applied, or unknown: {"v":1,"error":"unavailable","text":"…"}
#include "internal/cluster/metastore/command.h"

namespace narad::metastore {

// A proposal that was applied.
struct Applied {
  RaftIndex index{0};
  CommandResult result;
};

std::string encode_outcome(const Result<Applied>& outcome);
// Returns unknown_outcome for text that cannot be parsed, because the proposal may have been
// applied.
Result<Applied> decode_outcome(std::string_view text);

}  // namespace narad::metastore
