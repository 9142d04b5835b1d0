// Fuzzes the leader's response to a forwarded proposal. Checks that a parsed outcome survives a
// round trip, and that anything else gives an error that a proposal may return.
#include "internal/cluster/metastore/outcome.h"

#include <cstdlib>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  using namespace narad::metastore;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  auto outcome = decode_outcome(text);
  if (!outcome) {
    auto again = decode_outcome(encode_outcome(outcome));
    if (again || again.error().code() != outcome.error().code()) std::abort();
    return 0;
  }
  const std::string once = encode_outcome(outcome);
  auto again = decode_outcome(once);
  if (!again || encode_outcome(again) != once) std::abort();
  return 0;
}
