#pragma once
// The frame format of the multiplexed lanes (quick and pulse), where one connection carries many
// calls at once. Pure. See docs/internals/peer-protocol.md.
//
// Each frame is a u32 length of the rest, followed by one of:
//   call      u64 id, u32 milliseconds until the deadline, u8 length and target, body
//   response  u64 id of the call, u16 status, body
// Responses can arrive in any order. A call with id 0 is a note, which gets no response.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::wire {

inline constexpr std::size_t kFrameLengthBytes = 4;
inline constexpr std::size_t kFrameTargetMax = 255;
inline constexpr std::uint64_t kNoteId = 0;
// The bytes of a frame other than its body.
inline constexpr std::size_t kCallOverheadMax = kFrameLengthBytes + 8 + 4 + 1 + kFrameTargetMax;
inline constexpr std::size_t kAnswerOverhead = kFrameLengthBytes + 8 + 2;

struct CallFrame {
  std::uint64_t id = 0;
  std::uint32_t deadline_ms = 0;
  std::string_view target;
  std::string_view body;
  friend bool operator==(const CallFrame&, const CallFrame&) = default;
};
struct AnswerFrame {
  std::uint64_t id = 0;
  std::uint16_t status = 0;
  std::string_view body;
  friend bool operator==(const AnswerFrame&, const AnswerFrame&) = default;
};

// Appends a complete frame. REQUIRES: the target has at most kFrameTargetMax bytes, and the body
// fewer than 4 GiB minus kCallOverheadMax.
void append(std::string& out, const CallFrame& frame);
void append(std::string& out, const AnswerFrame& frame);

// Returns the length of the frame after its prefix. REQUIRES: at least kFrameLengthBytes bytes.
std::size_t frame_length(std::string_view bytes);
// Decodes a frame without its length prefix; the views point into `rest`. Returns invalid_argument
// if it is too short.
Result<CallFrame> decode_call_frame(std::string_view rest);
Result<AnswerFrame> decode_answer_frame(std::string_view rest);

// A receipt says that bytes are arriving, and names the last call that has arrived whole. It is an
// answer with kNoteId, and its body is that call's id as a u64.
void append_receipt(std::string& out, std::uint64_t arrived);
std::optional<std::uint64_t> receipt_in(const AnswerFrame& frame);

}  // namespace narad::wire
