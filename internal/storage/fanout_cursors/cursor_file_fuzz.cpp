// Any bytes as a fan-out cursor: as the file, and as a sequence and a value in a slot that
// verifies. What was read is written so that it reads the same again.
#include <algorithm>

#include "internal/storage/fanout_cursors/cursor_file.h"
#include "pkg/base/assert.h"
#include "pkg/base/two_slot.h"

namespace narad::fanout {
namespace {

constexpr std::uint32_t kMagic = 0x4344524e;  // "NRDC"
constexpr Incarnation kParent{7};
constexpr std::size_t kValueBytesMin = 8 + 8 + 1;

void check_file(ByteView file) {
  const auto cursor = decode_cursor_file(file, kParent);
  if (!cursor) return;
  NARAD_ASSERT(decode_cursor_file(encode_cursor_file(*cursor, kParent), kParent) == cursor);
}

void check_slot(std::uint64_t sequence, ByteView value) {
  const auto slot = two_slot::encode(kMagic, kParent.value(), sequence, value);
  Bytes file(two_slot::kFileBytes);
  std::copy(slot.begin(), slot.end(), file.data() + two_slot::slot_offset(sequence));
  const auto cursor = decode_cursor_file(file, kParent);
  NARAD_ASSERT(cursor.has_value() == (value.size() >= kValueBytesMin));
  if (!cursor) return;
  NARAD_ASSERT(encode_cursor_file(*cursor, kParent) == file);
  const std::string name = cursor_file_name(cursor->child);
  NARAD_ASSERT(is_cursor_file_name(name));
  NARAD_ASSERT((name + ".tmp").size() <= 255);
}

}  // namespace
}  // namespace narad::fanout

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  const ByteView bytes(reinterpret_cast<const std::byte*>(data), size);
  fanout::check_file(bytes);
  ByteReader in(bytes);
  const std::uint64_t sequence = in.u64();
  fanout::check_slot(sequence, in.bytes(std::min(in.remaining(), two_slot::kValueBytesMax)));
  return 0;
}
