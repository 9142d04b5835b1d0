#pragma once
// An operator's request to promote the incomplete copy of a move whose source is dead, and its
// outcome. Any node accepts the request and passes it to the move's destination as JSON. Pure.
//
// Decoders ignore unknown fields. Any other problem returns invalid_argument naming the field.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/listing.h"
#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::wire {

struct PromoteRequest {
  TopicPartition partition;
  bool accept_loss = false;  // false: only report what would be lost
  std::string by = {};       // the operator's name, for the move history
  // Values from an earlier report. If one that is set no longer holds, the request is refused.
  std::optional<RaftIndex> move_id = {};
  std::optional<RaftIndex> dead_mark = {};
  std::optional<std::uint64_t> records = {};  // the copy must hold at least this many
  friend bool operator==(const PromoteRequest&, const PromoteRequest&) = default;
};

enum class PromoteOutcome : std::uint8_t {
  refused,
  planned,    // nothing was changed, because the request did not accept the loss
  promoting,  // the loss was accepted, and the destination does not own the partition yet
  promoted,
};
std::string_view to_string(PromoteOutcome outcome);

struct Promotion {
  PromoteOutcome outcome = PromoteOutcome::refused;
  // If refused: no_move, move_changed, source_alive, target_dead, paused, not_started, reading,
  // installed, nothing_staged, copy_changed or too_early; and a sentence that says what to do.
  std::string rule = {};
  std::string detail = {};
  std::string source = {};
  std::string target = {};
  RaftIndex move_id{0};
  RaftIndex dead_mark{0};
  std::uint64_t wait_ms = 0;  // until the source has been dead for long enough
  CopyContents copy = {};
  friend bool operator==(const Promotion&, const Promotion&) = default;
};

std::string encode(const PromoteRequest& m);
std::string encode(const Promotion& m);
Result<PromoteRequest> decode_promote_request(std::string_view body);
Result<Promotion> decode_promotion(std::string_view body);

}  // namespace narad::wire
