#include "internal/frontend/api/messages/batch.h"

#include <utility>
#include "internal/core/model/queues/fairness.h"
#include "internal/core/model/topics/ordering.h"
#include "internal/frontend/api/messages/origins.h"
#include "internal/frontend/api/options.h"
#include "pkg/base/bytes.h"
#include "pkg/base/rfc3339.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/json/document.h"
#include "pkg/json/fields.h"
#include "pkg/json/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::api {
namespace {

constexpr std::string_view kMagic = "NRB1";
constexpr std::string_view kMagicWithHeaders = "NRB2";
constexpr std::size_t kRecordBytesMin = 4 + 4 + 1;
constexpr std::string_view kLineSpace = " \t\r";

Error message_too_large() {
  return Error(Errc::too_large, cat("message over ", kMessageBytesMax, " bytes"));
}

// The rules that hold for a record however it was written.
Result<void> check_record(std::string_view key, std::string_view value) {
  if (key.size() > kKeyBytesMax) return bad_input(cat("key over ", kKeyBytesMax, " bytes"));
  if (value.empty()) return bad_input("message required");
  if (value.size() > kMessageBytesMax) return message_too_large();
  return ok();
}

Error too_many() { return bad_input(cat("a batch has at most ", kBatchRecordsMax, " records")); }
Error none() { return bad_input("a batch has at least one record"); }

Result<std::string> base64_field(std::string_view name, json::Value value) {
  std::optional<Bytes> bytes;
  if (value.is(json::Kind::string)) bytes = parse_base64(value.as_string());
  if (!bytes) return bad_input(cat(name, " is not a string of padded base64"));
  return to_text(*bytes);
}

Result<bool> switch_field(std::string_view name, std::optional<json::Value> value) {
  if (!value || value->is(json::Kind::null)) return false;
  if (!value->is(json::Kind::boolean)) return bad_input(cat(name, " is not true or false"));
  return value->as_bool();
}

Result<BatchRecord> parse_line(std::string_view line) {
  NARAD_TRY(check_json_size(line));
  auto document = json::Document::parse(std::string(line), json::kPayloadDepthMax);
  if (!document) return bad_input(cat("invalid json: ", document.error().text()));
  const json::Value object = document.value().root();
  if (!object.is(json::Kind::object)) return bad_input("invalid json: expected an object");
  std::optional<json::Value> key, key_base64, value, value_base64, headers, delay_ms, deliver_at,
      id, deduplication_id, priority, dead_letter, returned, generated_key;
  for (std::size_t i = 0; i < object.size(); ++i) {
    const json::Member m = object.member(i);
    const auto is = [&m](std::string_view name) { return http::equal_ignoring_case(m.name, name); };
    std::optional<json::Value>* const field = is("key")                ? &key
                                              : is("value")            ? &value
                                              : is("key_base64")       ? &key_base64
                                              : is("value_base64")     ? &value_base64
                                              : is("headers")          ? &headers
                                              : is("delay_ms")         ? &delay_ms
                                              : is("deliver_at")       ? &deliver_at
                                              : is("id")               ? &id
                                              : is("deduplication_id") ? &deduplication_id
                                              : is("priority")         ? &priority
                                              : is("dead_letter")      ? &dead_letter
                                              : is("returned")         ? &returned
                                              : is("generated_key")    ? &generated_key
                                                                       : nullptr;
    if (field == nullptr) return unknown_field(m.name);
    if (*field && (*field)->raw() != m.value.raw()) return repeated_field(m.name);
    *field = m.value;
  }
  BatchRecord record;
  if (key && key_base64) return bad_input("give key or key_base64, not both");
  if (key_base64) {
    NARAD_TRY(record.key, base64_field("key_base64", *key_base64));
  } else if (key && !key->is(json::Kind::null)) {
    if (!key->is(json::Kind::string)) return bad_input("key is not a string");
    record.key = key->as_string();
  }
  if (value.has_value() == value_base64.has_value())
    return bad_input("give either value or value_base64");
  if (value) {
    record.value = value->is(json::Kind::string) ? value->as_string() : value->raw();
  } else {
    NARAD_TRY(record.value, base64_field("value_base64", *value_base64));
  }
  NARAD_TRY(check_record(record.key, record.value));
  for (const auto& [field, given] :
       {std::pair(ExtraField::headers, headers), std::pair(ExtraField::delay_ms, delay_ms),
        std::pair(ExtraField::deliver_at, deliver_at), std::pair(ExtraField::id, id),
        std::pair(ExtraField::deduplication_id, deduplication_id),
        std::pair(ExtraField::priority, priority)}) {
    if (!given) continue;
    NARAD_TRY(read_extra_field(field, *given, record));
  }
  if (dead_letter && !dead_letter->is(json::Kind::null)) {
    NARAD_TRY(record.origins, parse_origins(*dead_letter));
  }
  NARAD_TRY(record.returned, switch_field("returned", returned));
  NARAD_TRY(record.generated_key, switch_field("generated_key", generated_key));
  return record;
}

Result<std::chrono::milliseconds> checked_delay(std::optional<std::uint64_t> ms) {
  if (ms && std::cmp_less_equal(*ms, kMessageDelayMax.count()))
    return std::chrono::milliseconds(*ms);
  return delay_out_of_range();
}

Result<BatchRecord> take_binary_record(ByteReader& reader, bool with_headers) {
  const std::uint32_t key_bytes = reader.u32();
  const std::uint32_t value_bytes = reader.u32();
  const std::uint32_t headers_bytes = with_headers ? reader.u32() : 0;
  const std::uint32_t id_bytes = with_headers ? reader.u32() : 0;
  const std::uint32_t delay_ms = with_headers ? reader.u32() : 0;
  const std::string_view key = as_chars(reader.bytes(key_bytes));
  const std::string_view value = as_chars(reader.bytes(value_bytes));
  const std::string_view headers = with_headers ? as_chars(reader.bytes(headers_bytes)) : "";
  const std::string_view id = with_headers ? as_chars(reader.bytes(id_bytes)) : "";
  if (!reader.ok()) return bad_input("the record is truncated");
  NARAD_TRY(check_record(key, value));
  BatchRecord record{std::string(key), std::string(value)};
  if (!with_headers) return record;
  NARAD_TRY(record.headers, formats::parse_binary_headers(headers));
  if (delay_ms != 0) {
    NARAD_TRY(record.delay, checked_delay(delay_ms));
  }
  record.id = MessageId::from_bytes(id);
  if (record.id.empty() && !id.empty())
    return bad_input("an id has 16 bytes, not all of them zero");
  return record;
}

Error array_instead_of_lines() {
  return bad_input(
      "the body is a JSON array, but NDJSON has one object on each line, without brackets or "
      "commas between them; jq -c '.[]' converts it");
}

}  // namespace

// Whitespace is not counted, and one byte of a string may be written as a six-byte escape.
Result<void> check_json_size(std::string_view json) {
  constexpr std::size_t kEnvelopeBytes = 256 + 16 * kHeadersMax + 128 * kOriginsOfMessageMax;
  if (json.size() <= kMessageBytesMax) return ok();
  std::size_t structure = 0, text = 0;
  bool in_string = false, escaped = false;
  for (const char c : json) {
    if (in_string && (escaped || c != '"')) {
      escaped = !escaped && c == '\\';
      ++text;
    } else if (c != ' ' && c != '\t' && c != '\r') {
      in_string = in_string != (c == '"');
      ++structure;
    }
  }
  const bool fits =
      structure <= kMessageBytesMax + kEnvelopeBytes &&
      text <= 6 * (kMessageBytesMax + kKeyBytesMax + kHeadersBytesMax) + kEnvelopeBytes;
  return fits ? ok() : Result<void>(message_too_large());
}

Result<void> read_extra_field(ExtraField field, json::Value value, BatchRecord& record) {
  if (value.is(json::Kind::null)) return ok();
  if (field == ExtraField::headers) {
    NARAD_TRY(record.headers,
              formats::parse_json_headers(value, headers_room(record.value.size())));
  } else if (field == ExtraField::delay_ms) {
    NARAD_TRY(record.delay, checked_delay(json::as<std::uint64_t>(value)));
  } else if (field == ExtraField::deliver_at) {
    if (record.delay) return bad_input("give either delay_ms or deliver_at");
    const auto due = parse_rfc3339(json::as<std::string_view>(value).value_or(""));
    if (!due) return due.error().with_context("deliver_at");
    record.deliver_at = due.value();
  } else if (field == ExtraField::deduplication_id) {
    record.deduplication_id = json::as<std::string_view>(value).value_or("");
    return check_deduplication_id(record.deduplication_id);
  } else if (field == ExtraField::priority) {
    return add_priority(record, value.raw());
  } else {
    const auto id = parse_message_id(json::as<std::string_view>(value).value_or(""));
    if (!id)
      return bad_input("id must be a UUID other than all zeros; leave it out to get a new one");
    record.id = *id;
  }
  return ok();
}

Result<void> add_priority(BatchRecord& record, std::string_view priority) {
  if (!parse_priority(priority))
    return bad_input("priority must be a whole number from 1 (first) to 5 (last)");
  const auto is_priority = [](const MessageHeader& header) {
    return http::equal_ignoring_case(header.name, kPriorityHeader);
  };
  if (std::ranges::any_of(record.headers, is_priority)) return ok();
  const bool was_large = record.has_large_headers();
  record.headers.push_back({std::string(kPriorityHeader), std::string(priority)});
  const Result<void> fits = check_headers(
      record.headers, was_large ? headers_room(record.value.size()) : kHeadersBytesMax);
  if (fits) return ok();
  record.headers.pop_back();
  return fits.error().with_context(cat("priority is stored as the header ", kPriorityHeader));
}

Error delay_out_of_range() {
  return bad_input(
      cat("delay_ms must be an integer from 0 to ", kMessageDelayMax.count(), " (365 days)"));
}

Error unknown_field(std::string_view name) {
  constexpr std::size_t kNameBytesShown = 100;
  return bad_input(cat("invalid json: unknown field ",
                       json::quote(shortened(name, kNameBytesShown, "...")),
                       name == "delay" ? "; write delay_ms" : ""));
}

Error repeated_field(std::string_view name) {
  return bad_input(cat("invalid json: field ", json::quote(name), " is given more than once"));
}

Error about_record(const Error& error, BatchFormat format, std::size_t index, std::uint32_t line) {
  const Error numbered = error.with_reason(reasons::kRecord, index + 1);
  if (format == BatchFormat::json) return numbered.with_context(cat("message ", index));
  if (format == BatchFormat::binary) return numbered.with_context(cat("record ", index + 1));
  return numbered.with_context(cat("record ", index + 1, ": line ", line));
}

Result<std::vector<BatchRecord>> parse_binary_batch(std::string_view body) {
  const bool with_headers = body.starts_with(kMagicWithHeaders);
  if (!with_headers && !body.starts_with(kMagic)) {
    return bad_input("not a batch: it must begin with NRB1 or NRB2");
  }
  ByteReader reader(as_bytes(body.substr(kMagic.size())));
  const std::uint32_t count = reader.u32();
  if (!reader.ok()) return bad_input("not a batch: the record count is missing");
  if (count == 0) return none();
  if (count > kBatchRecordsMax) return too_many();
  std::vector<BatchRecord> records;
  // Never more than the bytes at hand can hold.
  records.reserve(std::min<std::size_t>(count, reader.remaining() / kRecordBytesMin));
  for (std::size_t i = 0; i < count; ++i) {
    auto record = take_binary_record(reader, with_headers);
    if (!record) return about_record(record.error(), BatchFormat::binary, i);
    records.push_back(std::move(record.value()));
  }
  if (reader.remaining() != 0) {
    return bad_input(cat(reader.remaining(), " bytes follow the last record"));
  }
  return records;
}

Result<std::vector<BatchRecord>> parse_ndjson_batch(std::string_view body) {
  std::vector<BatchRecord> records;
  for (std::uint32_t number = 1; !body.empty(); ++number) {
    const std::size_t end = std::min(body.find('\n'), body.size());
    const std::string_view line = body.substr(0, end);
    body.remove_prefix(std::min(end + 1, body.size()));
    const std::size_t first = line.find_first_not_of(kLineSpace);
    if (first == std::string_view::npos) continue;
    if (records.size() == kBatchRecordsMax) return too_many();
    auto record = records.empty() && line[first] == '['
                      ? Result<BatchRecord>(array_instead_of_lines())
                      : parse_line(line);
    if (!record) {
      return about_record(record.error(), BatchFormat::ndjson, records.size(), number);
    }
    record.value().line = number;
    records.push_back(std::move(record.value()));
  }
  if (records.empty()) return none();
  return records;
}

}  // namespace narad::api
