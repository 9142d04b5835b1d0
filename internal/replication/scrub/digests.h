#pragma once
// The call that asks a replica for the digest of some committed frames, its binary encoding, and
// the token with which a comparison continues. Pure. See docs/internals/replica-repair.md.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/names.h"
#include "pkg/base/result.h"
#include "pkg/seglog/marker.h"

namespace narad::scrub {

// The frames that are left to compare: those from `from` on that begin below the offset `until`.
struct Remaining {
  seglog::Position from = {};
  Offset until{0};
  friend bool operator==(const Remaining&, const Remaining&) = default;

  bool empty() const { return from.offset >= until; }
};

// The body of `POST /peer/v1/replica/digest`.
struct DigestCall {
  TopicPartition id;
  RaftIndex version{0};  // Assignment::changed_at, as the caller knows it
  Remaining frames = {};
};

// Describes the first few of the frames. Equal logs stop at the same place.
struct StepDigest {
  Offset oldest{0};     // nothing was read if this lies after the first frame's segment
  Offset committed{0};  // the replica's high watermark
  seglog::Position next = {};
  Offset segment_end{0};  // where the next segment begins; `until` if there is none
  std::uint64_t bytes = 0;
  std::uint64_t digest = 0;  // of the intact frames
  // If `damaged`, the offsets from the start of the first damage to the end of the last.
  bool damaged = false;
  Offset damage_from{0};
  Offset damage_to{0};
  bool consumers_damaged = false;  // only in the answer to a call for no frames
  friend bool operator==(const StepDigest&, const StepDigest&) = default;
};

// Each body begins with a version byte. The decoders fail with invalid_argument.
std::string encode(const DigestCall& call);
std::string encode(const StepDigest& step);
Result<DigestCall> decode_digest_call(std::string_view body);
Result<StepDigest> decode_step_digest(std::string_view body);

// A position that is no frame boundary would look like damage. A token therefore has a checksum,
// which also covers `history`: any text that changes when the log's committed bytes may change.
std::string page_token(const Remaining& frames, std::string_view history);
std::optional<Remaining> parse_page_token(std::string_view token, std::string_view history);

}  // namespace narad::scrub
