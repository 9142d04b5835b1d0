// Feeds arbitrary bytes to the decoders of the small JSON messages that are included below.
// Whatever decodes must survive an encode and decode round trip.
#include "internal/core/wire/backlog_messages.h"
#include "internal/core/wire/disk_messages.h"
#include "internal/core/wire/fanout_messages.h"
#include "internal/core/wire/freeing_messages.h"
#include "internal/core/wire/progress_messages.h"
#include "internal/core/wire/promote_messages.h"
#include "pkg/base/assert.h"

namespace {

template <class T>
void check(narad::Result<T> (*decode)(std::string_view), std::string_view body) {
  const narad::Result<T> read = decode(body);
  if (!read) {
    NARAD_ASSERT(read.error().code() == narad::Errc::invalid_argument);
    return;
  }
  const auto again = decode(narad::wire::encode(read.value()));
  NARAD_ASSERT(again.has_value() && again.value() == read.value());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  check(&narad::wire::decode_promote_request, body);
  check(&narad::wire::decode_promotion, body);
  check(&narad::wire::decode_progress, body);
  check(&narad::wire::decode_disk_reports, body);
  check(&narad::wire::decode_fanout_query, body);
  check(&narad::wire::decode_fanout_report, body);
  check(&narad::wire::decode_backlog_query, body);
  check(&narad::wire::decode_backlog_report, body);
  check(&narad::wire::decode_consumer_report, body);
  check(&narad::wire::decode_free_call, body);
  return 0;
}
