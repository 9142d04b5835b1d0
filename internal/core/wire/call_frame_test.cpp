#include "internal/core/wire/call_frame.h"

#include <gtest/gtest.h>

#include <fstream>
#include <map>

#include "pkg/base/text.h"

namespace narad::wire {
namespace {

const CallFrame kCall{0x1122334455667788, 5000, "/peer/v1/settle", "body"};
const AnswerFrame kAnswer{0x1122334455667788, 421, "not here"};

template <class Frame>
std::string written(const Frame& frame) {
  std::string out;
  append(out, frame);
  return out;
}
std::string_view rest_of(std::string_view frame) { return frame.substr(kFrameLengthBytes); }

// Lines "name hex". The same for ever: another form is another lane.
TEST(CallFrame, WrittenToday_IsByteForByteTheGoldenFile) {
  const std::map<std::string, std::string> today{{"call", to_hex(as_bytes(written(kCall)))},
                                                 {"answer", to_hex(as_bytes(written(kAnswer)))}};
  if (std::getenv("NARAD_WRITE_GOLDEN") != nullptr) {
    std::ofstream out("testdata/wire/call_frame.v1.txt");
    for (const auto& [name, hex] : today) out << name << ' ' << hex << '\n';
  }
  std::ifstream in("testdata/wire/call_frame.v1.txt");
  std::map<std::string, std::string> golden;
  std::string name, hex;
  while (in >> name >> hex) golden[name] = hex;
  EXPECT_EQ(golden, today);
}

TEST(CallFrame, Written_IsReadAsItWas) {
  const std::string call = written(kCall), answer = written(kAnswer);
  EXPECT_EQ(frame_length(call), call.size() - kFrameLengthBytes);
  EXPECT_EQ(frame_length(answer), answer.size() - kFrameLengthBytes);
  EXPECT_EQ(decode_call_frame(rest_of(call)).value(), kCall);
  EXPECT_EQ(decode_answer_frame(rest_of(answer)).value(), kAnswer);
}

TEST(CallFrame, CutBeforeItsBody_IsInvalid) {
  const std::string call = written(kCall), answer = written(kAnswer);
  const std::size_t head = rest_of(call).size() - kCall.body.size();
  for (std::size_t n = 0; n < head; ++n) {
    EXPECT_EQ(decode_call_frame(rest_of(call).substr(0, n)).error().code(), Errc::invalid_argument);
  }
  EXPECT_EQ(decode_call_frame(rest_of(call).substr(0, head)).value().body, "");
  for (std::size_t n = 0; n < 10; ++n) {
    EXPECT_EQ(decode_answer_frame(rest_of(answer).substr(0, n)).error().code(),
              Errc::invalid_argument);
  }
}

}  // namespace
}  // namespace narad::wire
