#include "internal/core/wire/call_frame.h"

#include <array>

#include "pkg/base/assert.h"
#include "pkg/base/bytes.h"

namespace narad::wire {
namespace {

template <class T>
void append_number(std::string& out, T value) {
  std::byte bytes[sizeof value];
  store_le(bytes, value);
  out.append(as_chars(bytes));
}

}  // namespace

void append(std::string& out, const CallFrame& frame) {
  NARAD_ASSERT(frame.target.size() <= kFrameTargetMax);
  const std::size_t length = 8 + 4 + 1 + frame.target.size() + frame.body.size();
  append_number(out, static_cast<std::uint32_t>(length));
  append_number(out, frame.id);
  append_number(out, frame.deadline_ms);
  append_number(out, static_cast<std::uint8_t>(frame.target.size()));
  out += frame.target;
  out += frame.body;
}

void append(std::string& out, const AnswerFrame& frame) {
  append_number(out, static_cast<std::uint32_t>(8 + 2 + frame.body.size()));
  append_number(out, frame.id);
  append_number(out, frame.status);
  out += frame.body;
}

std::size_t frame_length(std::string_view bytes) {
  NARAD_ASSERT(bytes.size() >= kFrameLengthBytes);
  return load_le<std::uint32_t>(as_bytes(bytes).data());
}

Result<CallFrame> decode_call_frame(std::string_view rest) {
  ByteReader in(as_bytes(rest));
  CallFrame frame;
  frame.id = in.u64();
  frame.deadline_ms = in.u32();
  frame.target = as_chars(in.bytes(in.u8()));
  if (!in.ok()) return Error(Errc::invalid_argument, "a call is cut short");
  frame.body = rest.substr(in.position());
  return frame;
}

Result<AnswerFrame> decode_answer_frame(std::string_view rest) {
  ByteReader in(as_bytes(rest));
  AnswerFrame frame;
  frame.id = in.u64();
  frame.status = in.u16();
  if (!in.ok()) return Error(Errc::invalid_argument, "an answer is cut short");
  frame.body = rest.substr(in.position());
  return frame;
}

void append_receipt(std::string& out, std::uint64_t arrived) {
  std::array<std::byte, sizeof arrived> body{};
  store_le(body.data(), arrived);
  append(out, AnswerFrame{kNoteId, 0, as_chars(body)});
}

std::optional<std::uint64_t> receipt_in(const AnswerFrame& frame) {
  if (frame.id != kNoteId) return std::nullopt;
  ByteReader in(as_bytes(frame.body));
  const std::uint64_t arrived = in.u64();
  return in.ok() ? std::optional(arrived) : std::nullopt;
}

}  // namespace narad::wire
