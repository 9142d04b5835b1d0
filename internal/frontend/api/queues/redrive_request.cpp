#include "internal/frontend/api/queues/redrive_request.h"

#include <utility>

#include "internal/core/model/names.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/status.h"
#include "pkg/json/decode.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// An empty list or null is refused, because the redrive would then move everything.
Result<std::vector<MessageId>> parse_redrive_ids(std::string text) {
  NARAD_TRY(const auto document, json::parse_body(std::move(text)));
  const json::Value list = document.root();
  if (!list.is(json::Kind::array) || list.size() == 0 || list.size() > kSearchIdsMax) {
    return bad_input(cat("ids must be a list of 1 to ", kSearchIdsMax,
                         " message ids; leave it out to move all messages"));
  }
  std::vector<MessageId> ids;
  for (std::size_t i = 0; i < list.size(); ++i) {
    const auto id = parse_message_id(json::as<std::string_view>(list.element(i)).value_or(""));
    if (!id) return bad_input(cat("ids[", i, "] is not the UUID of a message"));
    ids.push_back(*id);
  }
  return ids;
}

// Likewise, a filter must have a condition, and none may be empty or null.
Result<MessageFilter> parse_redrive_filter(std::string text) {
  NARAD_TRY(const auto document, json::parse_body(std::move(text)));
  const json::Value object = document.root();
  const Error useless = bad_input(
      "filter must be an object with texts for key, source, reason, contains or cause; leave it "
      "out to move all messages");
  if (!object.is(json::Kind::object) || object.size() == 0) return useless;
  for (std::size_t i = 0; i < object.size(); ++i) {
    if (!object.member(i).value.is(json::Kind::string)) return useless;
  }
  FilterFields fields;
  json::Decoder d(object, "filter");
  d.field("key", fields.key).field("source", fields.source).field("reason", fields.reason);
  d.field("contains", fields.contains).field("cause", fields.cause);
  NARAD_TRY(d.finish());
  return resolve_filter(fields);
}

}  // namespace

Result<messages::RedriveRequest> parse_redrive_request(std::string body) {
  messages::RedriveRequest out;
  if (body.empty()) return out;
  std::optional<std::int64_t> count, rate;
  NARAD_TRY(const auto document, json::parse_body(std::move(body)));
  std::optional<std::string> to;
  json::Decoder d(document.root());
  std::optional<std::string> ids, filter;
  d.field("to", to).field("count", count).field("rate", rate);
  d.raw("ids", ids).raw("filter", filter);
  NARAD_TRY(d.finish());
  if (ids && filter) return bad_input("give either ids or filter");
  if (filter) {
    NARAD_TRY(out.filter, parse_redrive_filter(std::move(*filter)));
  }
  if (ids) {
    NARAD_TRY(out.ids, parse_redrive_ids(std::move(*ids)));
  }
  if (to == "") return bad_input("to is empty: leave it out to move messages to their sources");
  out.to = to.value_or("");
  if (const auto valid = validate_topic_name(out.to); !out.to.empty() && !valid) {
    return valid.error().with_context("to");
  }
  if (count && *count < 1) return bad_input("count must be at least 1; leave it out to move all");
  if (rate && (*rate < 1 || std::cmp_greater(*rate, kRedriveRateMax))) {
    return bad_input(cat("rate must be 1 to ", kRedriveRateMax,
                         " messages per second; leave it out for no limit"));
  }
  out.count = static_cast<std::uint64_t>(count.value_or(0));
  out.rate = static_cast<std::uint64_t>(rate.value_or(0));
  return out;
}

std::string filter_json(const MessageFilter& filter) {
  json::Writer w;
  w.begin_object();
  if (!filter.key.empty()) w.member("key", filter.key);
  if (!filter.source.empty()) w.member("source", filter.source);
  if (!filter.reason.empty()) w.member("reason", filter.reason);
  if (!filter.contains.empty()) w.member("contains", filter.contains);
  if (filter.cause != 0) w.member("cause", to_hex16(filter.cause));
  return w.end_object().take();
}

std::vector<std::string> audit_details(const messages::RedriveRequest& request) {
  std::vector<std::string> details;
  if (!request.filter.empty()) details.push_back(cat("filter ", filter_json(request.filter)));
  if (request.count != 0) details.push_back(cat("count ", request.count));
  if (request.rate != 0) details.push_back(cat("rate ", request.rate));
  constexpr std::size_t kIdsOfDetail = 25;  // they stay within its limit
  for (std::size_t i = 0; i < request.ids.size(); ++i) {
    if (i % kIdsOfDetail == 0) details.emplace_back("ids");
    details.back() += cat(' ', to_string(request.ids[i]));
  }
  return details;
}

}  // namespace narad::api
