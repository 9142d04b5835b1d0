// A stop record of any bytes: never a crash, and what is accepted can be stored and read again.
#include <cstdlib>

#include "internal/messages/ingress/stop_record.h"

using namespace narad;
using namespace narad::ingress;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto record = decode_stop_record({reinterpret_cast<const std::byte*>(data), size});
  if (record && !decode_stop_record(encode_stop_record(*record))) std::abort();
  return 0;
}
