#include "internal/core/wire/freeing_messages.h"

#include "internal/core/wire/shared_fields.h"

namespace narad::wire {
namespace {

constexpr std::size_t kFreeCallBytesMax = kFreeRequestsMax * 1024;

void describe_free_request(FreeRequest& m, json::Table& t) {
  describe_partition(m.partition, t);
  t.hex("incarnation", m.incarnation);
  t("oldest", m.oldest);
  t("below", m.below);
  t("available_bytes", m.available_bytes);
  if (t.has("fits_bytes", m.fits_bytes.has_value())) t("fits_bytes", m.fits_bytes);
}

void describe_free_call(FreeCall& m, json::Table& t) {
  t.objects("requests", m.requests, describe_free_request, kFreeRequestsMax);
  t.optional("disk", m.disk);
  t.optional("missing_bytes", m.missing_bytes);
}

}  // namespace

std::string encode(const FreeCall& m) { return json::encode(m, describe_free_call); }

Result<FreeCall> decode_free_call(std::string_view body) {
  return json::decode<FreeCall>(body_format("the request to free space", kFreeCallBytesMax), body,
                                describe_free_call);
}

}  // namespace narad::wire
