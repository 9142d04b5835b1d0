// The parser for the body of `produce/batch`, which batch.h declares. It validates the text and
// then splits it, because a parse tree of a large body could take forty times its size.
#include <algorithm>
#include <utility>

#include "internal/frontend/api/messages/batch.h"
#include "internal/frontend/api/options.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"

namespace narad::api {
namespace {

constexpr std::size_t kEnvelopeDepth = 3;  // the body, the list and the message
constexpr std::string_view kSpace = " \t\r\n";
constexpr std::string_view kNull = "null";

// Iterates over the elements of an array, or over the names and values of an object in turn.
// REQUIRES: the text is a valid JSON array or object, without white space before it.
class Items {
 public:
  explicit Items(std::string_view container) : rest_(container.substr(1)) {}

  // Returns the text of the next item, or "" after the last one.
  std::string_view next() {
    rest_.remove_prefix(rest_.find_first_not_of(" \t\r\n,:"));
    const std::string_view item = rest_.substr(0, length());
    rest_.remove_prefix(item.size());
    return item;
  }

 private:
  std::size_t length() const {
    const char first = rest_.front();
    if (first != '"' && first != '[' && first != '{') return rest_.find_first_of(" \t\r\n,]}");
    std::size_t at = 0, depth = 0;
    do {
      const char c = rest_[at++];
      if (c == '"') {
        while (rest_[at] != '"') at += rest_[at] == '\\' ? 2 : 1;
        ++at;
      } else if (c == '[' || c == '{') {
        ++depth;
      } else if (c == ']' || c == '}') {
        --depth;
      }
    } while (depth > 0);
    return at;
  }

  std::string_view rest_;
};

// Returns the content of a string, "" for null, and nullopt for any other value.
// REQUIRES: `text` is one valid JSON value.
std::optional<std::string> string_of(std::string_view text) {
  if (text == kNull) return std::string();
  if (text.front() != '"') return std::nullopt;
  if (text.find('\\') == std::string_view::npos)
    return std::string(text.substr(1, text.size() - 2));
  const auto document = json::Document::parse(std::string(text), 1);
  if (!document) return std::nullopt;
  return std::string(document.value().root().as_string());
}

// The JSON text of each field of a message.
struct Fields {
  std::string_view payload;  // empty if absent, because null is a valid payload
  std::string_view payload_encoding = kNull;
  std::string_view key = kNull;
  std::string_view key_encoding = kNull;
  std::string_view partition = kNull;
  std::string_view headers = kNull;
  std::string_view delay_ms = kNull;
  std::string_view deliver_at = kNull;
  std::string_view id = kNull;
  std::string_view deduplication_id = kNull;
  std::string_view priority = kNull;
};

Result<Fields> split_message(std::string_view message) {
  using Field = std::pair<std::string_view, std::string_view Fields::*>;
  constexpr Field kFields[] = {{"payload", &Fields::payload},
                               {"key", &Fields::key},
                               {"payload_encoding", &Fields::payload_encoding},
                               {"key_encoding", &Fields::key_encoding},
                               {"partition", &Fields::partition},
                               {"headers", &Fields::headers},
                               {"delay_ms", &Fields::delay_ms},
                               {"deliver_at", &Fields::deliver_at},
                               {"id", &Fields::id},
                               {"deduplication_id", &Fields::deduplication_id},
                               {"priority", &Fields::priority}};
  if (message.front() != '{') return bad_input("invalid json: expected an object");
  Fields fields;
  Items items(message);
  for (std::string_view quoted = items.next(); !quoted.empty(); quoted = items.next()) {
    const std::string name = string_of(quoted).value_or("");
    const auto field = std::ranges::find_if(
        kFields, [&name](const Field& f) { return http::equal_ignoring_case(f.first, name); });
    if (field == std::end(kFields)) return unknown_field(name);
    std::string_view& text = fields.*(field->second);
    const std::string_view earlier = std::exchange(text, items.next());
    if (!earlier.empty() && earlier != kNull && earlier != text) return repeated_field(name);
  }
  return fields;
}

// Returns whether the value of the field `<name>_encoding` selects base64.
Result<bool> is_base64(std::string_view name, std::string_view encoding) {
  const std::optional<std::string> text = string_of(encoding);
  if (text != "" && text != "base64") {
    return bad_input(cat(name, "_encoding must be \"base64\" or absent"));
  }
  return text == "base64";
}

Result<std::string> from_base64(std::string_view name, std::string_view value) {
  const std::optional<std::string> text = string_of(value);
  const std::optional<Bytes> bytes = text ? parse_base64(*text) : std::nullopt;
  if (!bytes) return bad_input(cat(name, " is not a string of padded base64"));
  return to_text(*bytes);
}

Result<std::string> key_of(const Fields& fields) {
  NARAD_TRY(const bool base64, is_base64("key", fields.key_encoding));
  if (base64) return from_base64("key", fields.key);
  std::optional<std::string> key = string_of(fields.key);
  if (!key) return bad_input("key is not a string");
  return std::move(*key);
}

Result<std::string> payload_of(const Fields& fields) {
  NARAD_TRY(const bool base64, is_base64("payload", fields.payload_encoding));
  if (base64 && !fields.payload.empty()) return from_base64("payload", fields.payload);
  return std::string(fields.payload);
}

Result<void> read_extra_text(ExtraField field, std::string_view text, BatchRecord& record) {
  if (text == kNull) return ok();
  if (!check_json_size(text)) return bad_input("headers, delay_ms or id is too long");
  NARAD_TRY(const auto document, json::Document::parse(std::string(text), json::kPayloadDepthMax));
  return read_extra_field(field, document.root(), record);
}

Result<BatchRecord> parse_message(std::string_view message) {
  NARAD_TRY(const Fields fields, split_message(message));
  BatchRecord record;
  NARAD_TRY(record.key, key_of(fields));
  if (record.key.size() > kKeyBytesMax) return bad_input(cat("key over ", kKeyBytesMax, " bytes"));
  NARAD_TRY(record.value, payload_of(fields));
  if (record.value.empty()) return bad_input("message required");
  if (record.value.size() > kMessageBytesMax) return Error(Errc::too_large, "message too large");
  if (fields.partition != kNull) {
    record.partition = parse_number<std::uint64_t>(fields.partition);
    if (!record.partition) return bad_input("invalid partition");
  }
  NARAD_TRY(read_extra_text(ExtraField::headers, fields.headers, record));
  NARAD_TRY(read_extra_text(ExtraField::delay_ms, fields.delay_ms, record));
  NARAD_TRY(read_extra_text(ExtraField::deliver_at, fields.deliver_at, record));
  NARAD_TRY(read_extra_text(ExtraField::id, fields.id, record));
  NARAD_TRY(read_extra_text(ExtraField::deduplication_id, fields.deduplication_id, record));
  NARAD_TRY(read_extra_text(ExtraField::priority, fields.priority, record));
  return record;
}

// Returns the text of the body's `messages` array.
Result<std::string_view> find_messages(std::string_view body) {
  body.remove_prefix(std::min(body.find_first_not_of(kSpace), body.size()));
  if (body.empty()) return bad_input("messages required");
  const auto valid = json::check(body, json::kPayloadDepthMax + kEnvelopeDepth);
  if (!valid) return bad_input(cat("invalid json: ", valid.error().text()));
  if (body.front() != '{') return bad_input(R"(invalid json: expected {"messages":[...]})");
  std::string_view list = kNull;
  Items items(body);
  for (std::string_view quoted = items.next(); !quoted.empty(); quoted = items.next()) {
    const std::string name = string_of(quoted).value_or("");
    if (!http::equal_ignoring_case(name, "messages")) return unknown_field(name);
    const std::string_view earlier = std::exchange(list, items.next());
    if (earlier != kNull && earlier != list) return repeated_field(name);
  }
  if (list == kNull) return bad_input("messages required");
  if (list.front() != '[') return bad_input("invalid json: messages is not an array");
  return list;
}

}  // namespace

Result<std::vector<BatchRecord>> parse_json_batch(std::string_view body) {
  NARAD_TRY(const std::string_view list, find_messages(body));
  std::vector<std::string_view> messages;
  Items items(list);
  for (std::string_view message = items.next(); !message.empty(); message = items.next()) {
    if (messages.size() == kJsonBatchMessagesMax) {
      return bad_input(cat("too many messages: a batch has at most ", kJsonBatchMessagesMax));
    }
    messages.push_back(message);
  }
  if (messages.empty()) return bad_input("messages required");
  std::vector<BatchRecord> records;
  records.reserve(messages.size());
  for (const std::string_view message : messages) {
    auto record = parse_message(message);
    if (!record) return about_record(record.error(), BatchFormat::json, records.size());
    records.push_back(std::move(record.value()));
  }
  return records;
}

}  // namespace narad::api
