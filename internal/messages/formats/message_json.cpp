#include "internal/messages/formats/message_json.h"

#include <array>
#include <charconv>

#include "internal/messages/formats/header_formats.h"
#include "pkg/base/text.h"
#include "pkg/json/text.h"
#include "pkg/json/writer.h"

namespace narad::formats {
namespace {

template <class T>
void append_number(std::string& out, T value) {
  std::array<char, 24> digits;
  auto [end, ec] = std::to_chars(digits.data(), digits.data() + digits.size(), value);
  out.append(digits.data(), end);
}

std::int64_t floor_to_seconds(UnixMillis time) {
  const std::int64_t ms = time.value();
  return ms / 1000 - (ms % 1000 < 0 ? 1 : 0);
}

void append_base64(std::string& out, std::string_view payload) {
  out += '"';
  out += to_base64(as_bytes(payload));
  out += R"(","payload_encoding":"base64")";
}

void append_key(std::string& out, std::string_view key) {
  out += R"(,"key":)";
  if (is_utf8(key)) {
    append_json_string(out, key);
    return;
  }
  out += '"';
  out += to_base64(as_bytes(key));
  out += R"(","key_encoding":"base64")";
}

void append_payload(std::string& out, std::string_view payload, MessageFormat format) {
  if (format.base64 || (format.lines && payload.find_first_of("\r\n") != std::string_view::npos)) {
    append_base64(out, payload);
  } else if (payload.empty()) {
    out += "null";
  } else if (json::is_payload(payload)) {
    out += payload;
  } else if (is_utf8(payload)) {
    append_json_string(out, payload);
  } else {
    append_base64(out, payload);
  }
}

void append_attributes(std::string& out, const MessageAttributes& attributes) {
  if (!attributes.headers.empty()) {
    out += R"(,"headers":)";
    append_json_headers(out, attributes.headers);
  }
  if (attributes.origins.empty()) return;
  out += R"(,"dead_letter":)";
  out += dead_letter_json(attributes.origins.back());
}

}  // namespace

std::string dead_letter_json(const DeadLetterOrigin& origin) {
  json::Writer w;
  w.begin_object().member("topic", origin.topic).member("partition", origin.partition);
  w.member("offset", origin.offset).member("reason", origin.reason());
  if (!origin.detail.empty()) w.member("detail", origin.detail);
  w.member("deliveries", origin.deliveries).member("produced_at_ms", origin.produced_at);
  return w.end_object().take();
}

void append_message(std::string& out, const Topic& topic, PartitionId partition,
                    const StoredRecord& record, const LeaseFields* lease, MessageFormat format) {
  // Topic names contain only A-Z a-z 0-9 . _ -, so they need no escaping.
  out += R"({"topic":")";
  out += topic.name;
  out += R"(","partition":)";
  append_number(out, partition.value());
  out += R"(,"offset":)";
  append_number(out, record.offset.value());
  if (!record.key.empty()) append_key(out, record.key);
  out += R"(,"payload":)";
  append_payload(out, record.payload, format);
  out += R"(,"timestamp":)";
  append_number(out, floor_to_seconds(record.commit_time));
  if (lease != nullptr) {
    out += R"(,"receipt_handle":")";
    append_number(out, lease->handle.partition.value());
    out += ':';
    append_number(out, lease->handle.offset.value());
    out += ':';
    append_number(out, lease->handle.nonce);
    out += '"';
  }
  if (lease != nullptr && lease->delivery_count > 0) {
    out += R"(,"delivery_count":)";
    append_number(out, lease->delivery_count);
  }
  if (lease != nullptr) {
    out += R"(,"lease_expires_at_ms":)";
    append_number(out, lease->ends.value());
  }
  out += R"(,"id":")";
  append_message_id(out, record.id_at(topic.incarnation, partition));
  out += '"';
  if (topic.ordering.deduplicates()) {
    out += R"(,"deduplication_id":)";
    append_json_string(out, deduplication_id_of(record.attributes, record.id));
  }
  if (!record.attributes.empty()) append_attributes(out, decode_attributes(record.attributes));
  out += '}';
}

}  // namespace narad::formats
