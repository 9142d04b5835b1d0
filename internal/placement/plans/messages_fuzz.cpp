// Fuzzes the decoders of the plan routes. Checks that a decoded value survives a round trip.
#include "internal/placement/plans/messages.h"

#include <cstdlib>

namespace {

template <class T>
void round_trip(const std::string& text) {
  const auto value = narad::plans::decode<T>(text);
  if (!value) return;
  const auto again = narad::plans::decode<T>(narad::plans::encode(value.value()));
  if (!again || again.value() != value.value()) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad::plans;
  const std::string text(reinterpret_cast<const char*>(data), size);
  round_trip<NodeUsage>(text);
  round_trip<Layout>(text);
  round_trip<PlanRequest>(text);
  round_trip<PlanCheck>(text);
  round_trip<PlanSummary>(text);
  round_trip<std::vector<PlanSummary>>(text);
  round_trip<Executed>(text);
  round_trip<Verification>(text);
  round_trip<Cancelled>(text);
  round_trip<PinRequest>(text);
  round_trip<PinsChanged>(text);
  return 0;
}
