// Fuzzes the parser of `produce/batch`. Any input must yield an error, or records within the limits
// that agree with a parse tree of the same text.
#include "internal/frontend/api/messages/batch.h"
#include "internal/frontend/api/options.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"

namespace {

using namespace narad;

// Returns the last member of that name, in any letter case.
std::optional<json::Value> field(json::Value object, std::string_view name) {
  std::optional<json::Value> found;
  for (std::size_t i = 0; i < object.size(); ++i) {
    if (http::equal_ignoring_case(object.member(i).name, name)) found = object.member(i).value;
  }
  return found;
}

std::string_view text_of(json::Value object, std::string_view name) {
  const auto value = field(object, name);
  return value && value->is(json::Kind::string) ? value->as_string() : std::string_view();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  const auto records = api::parse_json_batch(body);
  if (!records) {
    NARAD_ASSERT(!records.error().text().empty());
    return 0;
  }
  const auto document = json::Document::parse(std::string(body), 2 * json::kPayloadDepthMax);
  const json::Value list = *field(document.value().root(), "messages");
  NARAD_ASSERT(list.size() == records.value().size());
  NARAD_ASSERT(list.size() >= 1 && list.size() <= api::kJsonBatchMessagesMax);
  for (std::size_t i = 0; i < list.size(); ++i) {
    const api::BatchRecord& record = records.value()[i];
    const json::Value message = list.element(i);
    NARAD_ASSERT(!record.value.empty() && record.value.size() <= kMessageBytesMax);
    if (text_of(message, "payload_encoding").empty()) {
      NARAD_ASSERT(record.value == field(message, "payload")->raw());
    } else {
      NARAD_ASSERT(to_base64(as_bytes(record.value)) == text_of(message, "payload"));
    }
    const bool plain_key = text_of(message, "key_encoding").empty();
    NARAD_ASSERT(text_of(message, "key") ==
                 (plain_key ? record.key : to_base64(as_bytes(record.key))));
  }
  return 0;
}
