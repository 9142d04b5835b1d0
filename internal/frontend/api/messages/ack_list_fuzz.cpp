// Fuzzes the parser of a consume's body. Its shortcut for compact bodies must agree with the JSON
// decoder, which a leading space selects.
#include "internal/frontend/api/messages/ack_list.h"
#include "internal/frontend/api/options.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  const std::string body(reinterpret_cast<const char*>(data), size);
  const auto list = api::parse_ack_list(body);
  const auto decoded = api::parse_ack_list(" " + body);
  NARAD_ASSERT(list.has_value() == decoded.has_value());
  if (!list) return 0;
  NARAD_ASSERT(list.value().handles == decoded.value().handles);
  NARAD_ASSERT(list.value().size() == decoded.value().size());
  NARAD_ASSERT(list.value().size() <= api::kSettleMax);
  const auto outcomes =
      list.value().with_malformed(std::vector<Result<void>>(list.value().handles.size(), ok()));
  NARAD_ASSERT(outcomes.size() == list.value().size());
  for (const auto& [position, error] : list.value().malformed) NARAD_ASSERT(!outcomes[position]);
  const api::AckReport report{.outcomes = body};
  NARAD_ASSERT(report.needs_retry() == (body.find_first_of("RU") != std::string::npos));
  return 0;
}
