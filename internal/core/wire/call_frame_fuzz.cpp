// Any bytes as the frames of the quick lane. Holds: no crash, no view leaves the frame, and what
// was understood is written as it was read.
#include "internal/core/wire/call_frame.h"

#include <cstdlib>

namespace {

void check(bool holds) {
  if (!holds) std::abort();
}

template <class Frame>
void check_same(const Frame& frame, std::string_view rest) {
  std::string again;
  append(again, frame);
  check(std::string_view(again).substr(narad::wire::kFrameLengthBytes) == rest);
  check(narad::wire::frame_length(again) == rest.size());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad::wire;
  const std::string_view rest(reinterpret_cast<const char*>(data), size);
  if (auto call = decode_call_frame(rest)) check_same(call.value(), rest);
  if (auto answer = decode_answer_frame(rest)) check_same(answer.value(), rest);
  if (const auto arrived = receipt_in({kNoteId, 0, rest})) {
    std::string again;
    append_receipt(again, *arrived);
    check(again.ends_with(rest.substr(0, sizeof *arrived)));
  }
  return 0;
}
