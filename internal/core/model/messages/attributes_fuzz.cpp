// Any bytes as a message's attributes, as the text of an id and as a failure's detail. What is
// understood is written and read back the same.
#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/messages/message_filter.h"
#include "internal/core/model/messages/message_id.h"
#include "internal/core/model/queues/key_scan.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const MessageAttributes attributes = decode_attributes(bytes);
  const std::string encoded = encode_attributes(attributes);
  NARAD_ASSERT(decode_attributes(encoded) == attributes);
  NARAD_ASSERT(is_returned(encoded) == (attributes.returned || attributes.carried));
  NARAD_ASSERT(carried_from(encoded) == attributes.carried);
  NARAD_ASSERT(due_time(encoded, UnixMillis(0)).has_value() == attributes.delay.has_value());
  NARAD_ASSERT(due_time(bytes, UnixMillis(0)) <= UnixMillis(kMessageDelayMax.count()));
  const MessageId place = *parse_message_id("0190abcd-0000-7000-8000-000000000001");
  NARAD_ASSERT(!deduplication_id_of(bytes, place).empty());
  NARAD_ASSERT(decode_attributes(attributes_of_copy(bytes, place)).deduplication_id ==
               to_string(place));
  const Tenant tenant = tenant_of("key-1z", bytes);
  NARAD_ASSERT(tenant.priority >= kFirstPriority && tenant.priority <= kLastPriority);
  (void)check_headers(attributes.headers);
  if (const auto id = parse_message_id(bytes)) NARAD_ASSERT(parse_message_id(to_string(*id)) == id);
  NARAD_ASSERT(pattern_of(bytes, Grouping::long_numbers).size() <= size);
  NARAD_ASSERT(pattern_of(bytes, Grouping::values).size() <= 2 * size);
  return 0;
}
