// Any bytes as a copy of the consumer state: as the whole copy, and as the cursors that follow
// parts that verify. What was read is written so that it reads the same again.
#include "internal/replication/replicas/consumer_codec.h"
#include "pkg/base/assert.h"

namespace narad::replication {
namespace {

constexpr Incarnation kFuzzedTopic{7};

void check_copy(std::string_view bytes) {
  const auto copy = decode_consumer_copy(bytes, kFuzzedTopic);
  if (!copy) return;
  const std::string written = encode_consumer_copy(copy.value(), kFuzzedTopic);
  NARAD_ASSERT(decode_consumer_copy(written, kFuzzedTopic).value() == copy.value());
  NARAD_ASSERT(digest_of_copy(written) != 0);
  const Offset reach = reach_of(copy.value());
  for (const fanout::FanoutCursor& cursor : copy.value().cursors) {
    NARAD_ASSERT(cursor.next <= reach);
    NARAD_ASSERT(fanout::cursor_file_name(cursor.child).find('/') == std::string::npos);
  }
}

}  // namespace
}  // namespace narad::replication

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad::replication;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  const std::string empty = encode_consumer_copy({}, kFuzzedTopic);
  check_copy(bytes);
  check_copy(empty.substr(0, size) + bytes);
  check_copy(empty + bytes);
  return 0;
}
