// Fuzzes the parsers of requests about topics and their messages. The input is read as each query
// and as each body. What is accepted must be within its limits.
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/redrive_request.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace {

using namespace narad;
using namespace narad::api;

void check_filter(const MessageFilter& filter) {
  for (const std::string& text : {filter.key, filter.source, filter.reason, filter.contains})
    NARAD_ASSERT(text.size() <= kFilterTextBytesMax);
}

void try_query(const http::Query& query) {
  if (const auto peek = parse_peek_query(query)) {
    NARAD_ASSERT(peek.value().limit >= 1 && peek.value().limit <= kConsumeMax);
    check_filter(peek.value().filter);
  }
  if (const auto keys = parse_keys_query(query))
    NARAD_ASSERT(keys.value().limit >= 1 && keys.value().limit <= kListedKeysMax);
  if (const auto how = parse_settlement(query); how && how.value().delay) {
    NARAD_ASSERT(how.value().mode == SettleMode::nack || how.value().mode == SettleMode::release);
    NARAD_ASSERT(how.value().delay->count() >= 0 && *how.value().delay <= kRedeliveryDelayMax);
  }
}

void try_redrive(const std::string& body) {
  const auto request = parse_redrive_request(body);
  if (!request) return;
  const MessageFilter& filter = request.value().filter;
  check_filter(filter);
  NARAD_ASSERT(request.value().ids.size() <= kSearchIdsMax);
  NARAD_ASSERT(request.value().ids.size() <= 25 * audit_details(request.value()).size());
  if (filter.empty()) return;
  const auto again = parse_redrive_request(cat(R"({"filter":)", filter_json(filter), '}'));
  NARAD_ASSERT(request.value().ids.empty() && again && again.value().filter == filter);
}

void try_settings(const std::string& body) {
  static const Options options;
  if (const auto change = parse_change(body, options); !change)
    NARAD_ASSERT(change.error().code() == Errc::invalid_argument);
  auto topic = read_create(body);
  if (!topic) return;
  if (const auto spec = resolve_create(std::move(topic).value(), options, kHttpApi); !spec)
    NARAD_ASSERT(spec.error().code() == Errc::invalid_argument);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  try_query(http::Query(input));
  try_redrive(input);
  try_settings(input);
  return 0;
}
