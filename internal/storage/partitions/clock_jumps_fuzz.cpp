// Any bytes as the lines of the `clock` file that follow its first. What is understood is written
// and read back the same.
#include "internal/storage/partitions/clock_jumps.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using storage::ClockJumps;
  ClockJumps jumps = ClockJumps::parse({reinterpret_cast<const char*>(data), size});
  jumps.check_invariants();
  NARAD_ASSERT(ClockJumps::parse(jumps.to_text()) == jumps);
  for (const std::int64_t back_ms : {60'000, -60'000}) {
    jumps.restarted({UnixMillis(1'000'000), UnixMillis(1'000'000 - back_ms)});
    jumps.stepped({UnixMillis(2'000'000), UnixMillis(2'000'000 - back_ms)});
    jumps.check_invariants();
  }
  return 0;
}
