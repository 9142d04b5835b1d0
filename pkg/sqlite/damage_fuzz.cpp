// Fuzzes write-ahead logs. Checks that reported damage lies within the log, and that the bytes
// before it are undamaged.
#include <cstdint>
#include <cstdlib>

#include "pkg/sqlite/damage.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const narad::ByteView log(reinterpret_cast<const std::byte*>(data), size);
  const auto at = narad::sqlite::find_log_damage(log);
  if (at && (*at >= size || narad::sqlite::find_log_damage(log.first(*at)))) std::abort();
  return 0;
}
