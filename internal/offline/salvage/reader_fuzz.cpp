// Arbitrary bytes as a progress value, and as a script that damages a partition copy, its objects,
// a WAL and a mirror.
#include <cstddef>
#include <cstdint>

#include "internal/offline/salvage/outbox.h"
#include "internal/offline/salvage/store_for_test.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using namespace narad::salvage;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto progress = decode_progress(as_bytes(input))) {
    NARAD_ASSERT(to_text(encode_progress(*progress)) == input);
  }
  static const auto store = salvage::testing::make_store();
  const auto fs = store->clone();
  using salvage::testing::kCopy, salvage::testing::kMirror, salvage::testing::kWal;
  salvage::testing::damage(*fs, input.substr(0, 200), {kMirror});
  salvage::testing::damage(*fs, input.substr(0, 200), {kCopy, kWal});
  salvage::testing::damage(*fs, input.substr(0, 200), {salvage::testing::kDownloads});
  salvage::testing::check_readers(*fs);
  return 0;
}
