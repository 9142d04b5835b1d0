// Fuzzes the NDJSON batch parser. Any input must yield an error, or records within the limits that
// survive a round trip through base64 lines and that consume can serialize.
#include "internal/frontend/api/messages/batch.h"
#include "internal/frontend/api/options.h"
#include "internal/messages/formats/message_json.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  const auto records = narad::api::parse_ndjson_batch(body);
  if (!records) {
    NARAD_ASSERT(!records.error().text().empty());
    return 0;
  }
  NARAD_ASSERT(!records.value().empty() && records.value().size() <= narad::api::kBatchRecordsMax);
  if (body.find('\n') == std::string_view::npos) NARAD_ASSERT(narad::json::is_payload(body));
  std::string again;
  for (const auto& r : records.value()) {
    NARAD_ASSERT(!r.value.empty() && r.value.size() <= narad::kMessageBytesMax);
    NARAD_ASSERT(r.key.size() <= narad::kKeyBytesMax);
    again += "{\"key_base64\":\"" + narad::to_base64(narad::as_bytes(r.key)) + '"';
    again += ",\"value_base64\":\"" + narad::to_base64(narad::as_bytes(r.value)) + "\"}\n";

    narad::StoredRecord stored;
    stored.key = r.key;
    stored.payload = r.value;
    for (bool base64 : {false, true}) {
      std::string line;
      narad::Topic topic;
      topic.name = "t";
      narad::formats::append_message(line, topic, narad::PartitionId(0), stored, nullptr,
                                     {base64, true});
      // The message is one level around its payload.
      NARAD_ASSERT(narad::json::check(line, narad::json::kPayloadDepthMax + 1).has_value(), line);
      NARAD_ASSERT(line.find('\n') == std::string::npos, line);
    }
  }
  const auto back = narad::api::parse_ndjson_batch(again);
  NARAD_ASSERT(back.has_value(), back.has_value() ? "" : back.error().text());
  NARAD_ASSERT(back.value().size() == records.value().size());
  for (std::size_t i = 0; i < back.value().size(); ++i) {
    NARAD_ASSERT(back.value()[i].key == records.value()[i].key);
    NARAD_ASSERT(back.value()[i].value == records.value()[i].value);
  }
  return 0;
}
