// Fuzzes the binary batch parser. Any input must yield an error, or records within the limits that
// encode back to the same bytes.
#include "internal/frontend/api/messages/batch.h"
#include "internal/frontend/api/options.h"
#include "pkg/base/assert.h"
#include "pkg/base/bytes.h"

namespace {

std::string encode(const std::vector<narad::api::BatchRecord>& records, bool with_headers) {
  narad::Bytes out = narad::to_bytes(with_headers ? "NRB2" : "NRB1");
  narad::ByteWriter w(out);
  w.u32(static_cast<std::uint32_t>(records.size()));
  for (const auto& r : records) {
    w.u32(static_cast<std::uint32_t>(r.key.size()));
    w.u32(static_cast<std::uint32_t>(r.value.size()));
    const std::string headers = narad::formats::binary_headers(r.headers);
    const std::string_view id = r.id.empty() ? std::string_view() : r.id.view();
    if (with_headers) {
      w.u32(static_cast<std::uint32_t>(headers.size()));
      w.u32(static_cast<std::uint32_t>(id.size()));
      w.u32(static_cast<std::uint32_t>(r.delay ? r.delay->count() : 0));
    }
    w.bytes(narad::as_bytes(r.key + r.value + headers));
    w.bytes(narad::as_bytes(id));
  }
  return narad::to_text(out);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  const auto records = narad::api::parse_binary_batch(body);
  if (!records) {
    NARAD_ASSERT(!records.error().text().empty());
    return 0;
  }
  NARAD_ASSERT(!records.value().empty());
  NARAD_ASSERT(records.value().size() <= narad::api::kBatchRecordsMax);
  for (const auto& r : records.value()) {
    NARAD_ASSERT(!r.value.empty() && r.value.size() <= narad::kMessageBytesMax);
    NARAD_ASSERT(r.key.size() <= narad::kKeyBytesMax);
  }
  NARAD_ASSERT(encode(records.value(), body.starts_with("NRB2")) == body);
  return 0;
}
