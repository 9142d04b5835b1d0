#include "internal/frontend/sqs/message_format.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>

#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/names.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/json/fields.h"
#include "pkg/objstore/sha256.h"

namespace narad::sqs {
namespace {

using Attributes = std::vector<MessageAttribute>;

constexpr std::size_t kMessageAttributesMax = 10;
constexpr std::size_t kAttributeNameBytesMax = 256;  // and of a data type
constexpr std::size_t kWantedAttributesMax = 1000;
constexpr std::string_view kTraceAttribute = "AWSTraceHeader";

// SQS allows the characters of XML. REQUIRES: the text is UTF-8.
bool has_forbidden_character(std::string_view text) {
  // Without an early exit, the compiler vectorises this loop.
  std::uint8_t control = 0;
  for (const char c : text) {
    const auto byte = static_cast<std::uint8_t>(c);
    control |= (byte < 0x20) & (byte != '\t') & (byte != '\n') & (byte != '\r');
  }
  return control != 0 || text.find("\xef\xbf\xbe") != text.npos ||
         text.find("\xef\xbf\xbf") != text.npos;
}

constexpr std::string_view kAllowedCharacters =
    "the allowed characters are #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to "
    "#x10FFFF";

Error bad_attribute(std::string_view name, std::string_view problem) {
  return fault(Fault::invalid_parameter_value,
               cat("Message (user) attribute '", name, "' ", problem, '.'));
}

Result<void> check_attribute_name(std::string_view name) {
  const auto allowed = [](char c) { return c == '.' || is_plain_name({&c, 1}); };
  if (name.empty() || name.size() > kAttributeNameBytesMax || !std::ranges::all_of(name, allowed) ||
      name.starts_with('.') || name.ends_with('.') || name.find("..") != name.npos) {
    return bad_attribute(name,
                         "has an invalid name: use 1 to 256 letters, digits, hyphens, underscores "
                         "and periods, with no period at either end or after another");
  }
  for (const std::string_view reserved : {"AWS.", "Amazon."}) {
    if (!http::equal_ignoring_case(name.substr(0, reserved.size()), reserved)) continue;
    return bad_attribute(name, cat("has a name that begins with ", reserved, " which is reserved"));
  }
  return ok();
}

bool is_data_type(std::string_view type) {
  const std::string_view base = type.substr(0, type.find('.'));
  return (base == "String" || base == "Number" || base == "Binary") && !type.ends_with('.') &&
         type.size() <= kAttributeNameBytesMax && !has_forbidden_character(type);
}

// Whether the text is a decimal number of at most 38 digits, from 10^-128 to 10^126.
bool is_attribute_number(std::string_view text) {
  if (text.starts_with('+') || text.starts_with('-')) text.remove_prefix(1);
  if (text.find_first_of("0123456789.") != 0) return false;
  const std::optional<double> value = parse_number<double>(text);
  std::string digits(text.substr(0, text.find_first_of("eE")));
  std::erase(digits, '.');
  const std::size_t first = digits.find_first_not_of('0');
  if (!value || first == digits.npos) return value.has_value();
  return digits.find_last_not_of('0') - first < 38 && *value >= 1e-128 && *value <= 1e126;
}

Result<MessageAttribute> read_attribute(std::string_view name, json::Value object) {
  if (!object.is(json::Kind::object)) return bad_attribute(name, "is not an object");
  const Parameters fields(object);
  for (const std::string_view list : {"StringListValues", "BinaryListValues"}) {
    NARAD_TRY(const auto values, fields.texts(list));
    if (!values.empty())
      return fault(Fault::unsupported_operation, cat("SQS reserves ", list, '.'));
  }
  NARAD_TRY(const std::string_view type, fields.text("DataType"));
  if (!is_data_type(type)) {
    return bad_attribute(name,
                         "has an invalid message attribute type: it must be String, Number or "
                         "Binary, optionally followed by a period and a label");
  }
  MessageAttribute out{std::string(name), std::string(type), ""};
  NARAD_TRY(const std::string_view text, fields.text("StringValue"));
  NARAD_TRY(const std::string_view base64, fields.text("BinaryValue"));
  if (text.empty() != out.binary() || base64.empty() == out.binary()) {
    return bad_attribute(name, cat("must contain a non-empty value of type '",
                                   out.binary() ? "Binary" : "String", "'"));
  }
  const std::optional<Bytes> bytes = parse_base64(base64);
  if (!bytes) return bad_attribute(name, "has a BinaryValue that is not base64");
  if (has_forbidden_character(text)) {
    return bad_attribute(name, cat("has an invalid character: ", kAllowedCharacters));
  }
  if (type.starts_with("Number") && !is_attribute_number(text)) {
    return bad_attribute(name, "must be a number of at most 38 digits, from 10^-128 to 10^126");
  }
  out.value = out.binary() ? to_text(*bytes) : std::string(text);
  return out;
}

// Returns the attributes sorted by name.
Result<Attributes> read_attributes(const Parameters& parameters, std::string_view parameter) {
  NARAD_TRY(const auto object, parameters.find(parameter, json::Kind::object));
  Attributes out;
  if (object && object->unique_size() > kMessageAttributesMax) {
    return fault(Fault::invalid_parameter_value,
                 cat("Number of message attributes [", object->unique_size(),
                     "] exceeds the allowed maximum [", kMessageAttributesMax, "]."));
  }
  for (std::size_t i = 0; object && i < object->unique_size(); ++i) {
    const auto [name, value] = object->unique_member(i);
    NARAD_TRY(check_attribute_name(name));
    NARAD_TRY(out.emplace_back(), read_attribute(name, value));
  }
  return out;
}

Result<MessageHeaders> to_headers(Attributes attributes, Attributes system, std::size_t bytes_max) {
  MessageHeaders headers;
  json::Writer types;
  types.begin_object();
  for (MessageAttribute& a : attributes) {
    if (a.type != "String" && a.type != "Binary") types.member(a.name, a.type);
    headers.push_back({std::move(a.name), std::move(a.value), a.binary()});
  }
  if (std::string text = types.end_object().take(); text != "{}") {
    headers.push_back({std::string(kTypesHeader), std::move(text)});
  }
  for (MessageAttribute& a : system) {
    if (a.name != kTraceAttribute || a.type != "String") {
      return bad_attribute(a.name, "is not a system attribute: only the String AWSTraceHeader is");
    }
    headers.push_back({std::string(kTraceHeader), std::move(a.value)});
  }
  const Result<void> valid = check_headers(headers, bytes_max);
  if (!valid) return valid.error().with_context("message attributes are stored as headers");
  return headers;
}

// A proxy may have added the field, so one that cannot be stored does not fail the send.
void add_trace(MessageHeaders& headers, std::string_view trace, std::size_t room) {
  if (trace.empty()) return;
  const std::size_t bytes_max = bytes_of(headers) > kHeadersBytesMax ? room : kHeadersBytesMax;
  headers.push_back({std::string(kTraceHeader), std::string(trace)});
  if (!is_utf8(trace) || has_forbidden_character(trace) || !check_headers(headers, bytes_max))
    headers.pop_back();
}

// Returns the attributes that the headers stand for, sorted by name.
Attributes to_attributes(const MessageHeaders& headers) {
  const auto listed = std::ranges::find(headers, kTypesHeader, &MessageHeader::name);
  const auto types = json::Document::parse(listed == headers.end() ? "{}" : listed->value, 1);
  Attributes out;
  for (const MessageHeader& header : headers) {
    if (header.name == kTypesHeader || header.name == kTraceHeader) continue;
    // A native producer may have written anything into the list of types.
    const auto type =
        types ? json::get<std::string_view>(types.value().root(), header.name) : std::nullopt;
    const bool fits = type && is_data_type(*type) && type->starts_with("Binary") == header.binary;
    const std::string_view plain = header.binary ? "Binary" : "String";
    out.push_back({header.name, std::string(fits ? *type : plain), header.value});
  }
  std::ranges::sort(out, {}, &MessageAttribute::name);
  return out;
}

bool is_group_id(std::string_view text) {
  return !text.empty() && text.size() <= 128 &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

bool is_wanted(const std::vector<std::string_view>& patterns, std::string_view name) {
  return std::ranges::any_of(patterns, [name](std::string_view pattern) {
    if (pattern == name || pattern == "All" || pattern == "*") return true;
    return pattern.ends_with(".*") && name.starts_with(pattern.substr(0, pattern.size() - 2));
  });
}

// FIFO clients need a group for every message. A native one may have any key, or none.
void add_fifo_attributes(TextMap& all, const Delivery& delivery, const MessageAttributes& stored) {
  const StoredRecord& record = delivery.leased.record;
  const PartitionId partition = delivery.leased.handle.partition;
  const std::string id = to_string(record.id_at(delivery.topic.incarnation, partition));
  if (!all.contains("MessageGroupId")) {
    all["MessageGroupId"] =
        record.key.empty() ? id : objstore::to_hex(objstore::sha256(as_bytes(record.key)));
  }
  const bool has_own = stored.origins.empty() && !stored.deduplication_id.empty();
  all["MessageDeduplicationId"] = has_own ? stored.deduplication_id : id;
  all["SequenceNumber"] = sequence_number(partition, record.offset);
  if (!stored.origins.empty()) all["SentTimestamp"] = cat(record.commit_time);
}

void write_system_attributes(json::Writer& w, const Delivery& delivery,
                             const MessageAttributes& stored, const WantedAttributes& wanted) {
  const StoredRecord& record = delivery.leased.record;
  // As on AWS, a dead letter keeps its count of receives.
  std::uint64_t receives =
      std::uint64_t{delivery.leased.delivery_count} + delivery.leased.uncounted_receives;
  for (const DeadLetterOrigin& origin : stored.origins)
    receives += std::uint64_t{origin.deliveries} + origin.uncounted_receives;
  const UnixMillis sent = stored.origins.empty() ? record.id.time().value_or(record.commit_time)
                                                 : stored.origins.front().produced_at;
  TextMap all{{"SenderId", std::string(kAccount)},
              {"SentTimestamp", cat(sent)},
              {"ApproximateReceiveCount", cat(receives)},
              {"ApproximateFirstReceiveTimestamp", cat(std::max(sent, delivery.first_received))}};
  if (is_group_id(record.key)) all["MessageGroupId"] = record.key;
  if (delivery.topic.ordering.ordered) add_fifo_attributes(all, delivery, stored);
  if (!stored.origins.empty()) {
    all["DeadLetterQueueSourceArn"] = queue_arn(delivery.region, stored.origins.back().topic);
  }
  const auto trace = std::ranges::find(stored.headers, kTraceHeader, &MessageHeader::name);
  if (trace != stored.headers.end()) all.emplace(kTraceAttribute, trace->value);
  std::erase_if(all, [&](const auto& entry) { return !is_wanted(wanted.system, entry.first); });
  if (all.empty()) return;
  w.key("Attributes").begin_object();
  for (const auto& [name, value] : all) w.member(name, value);
  w.end_object();
}

void write_message_attributes(json::Writer& w, const Attributes& attributes) {
  w.member("MD5OfMessageAttributes", md5_of_attributes(attributes));
  w.key("MessageAttributes").begin_object();
  for (const MessageAttribute& a : attributes) {
    w.key(a.name).begin_object().member("DataType", a.type);
    if (a.binary()) {
      w.member("BinaryValue", to_base64(as_bytes(a.value)));
    } else {
      w.member("StringValue", a.value);
    }
    w.end_object();
  }
  w.end_object();
}

}  // namespace

std::string md5_of_body(std::string_view body) {
  static const EVP_MD* const kAlgorithm = [] {
    // The host's OpenSSL configuration may name modules that a static binary cannot load.
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
    return EVP_MD_fetch(nullptr, "MD5", nullptr);
  }();
  std::array<std::uint8_t, 16> digest{};
  const int done =
      EVP_Digest(body.data(), body.size(), digest.data(), nullptr, kAlgorithm, nullptr);
  NARAD_ASSERT(done == 1, "out of memory for MD5");
  return to_hex(std::as_bytes(std::span(digest)));
}

std::string md5_of_attributes(const Attributes& attributes) {
  std::string bytes;
  const auto append = [&bytes](std::string_view text) {
    for (const int shift : {24, 16, 8, 0}) bytes += static_cast<char>(text.size() >> shift);
    bytes += text;
  };
  for (const MessageAttribute& a : attributes) {
    append(a.name);
    append(a.type);
    bytes += a.binary() ? '\2' : '\1';
    append(a.value);
  }
  return md5_of_body(bytes);
}

Result<std::string_view> read_id(const Parameters& parameters, std::string_view name) {
  NARAD_TRY(const auto value, parameters.find(name, json::Kind::string));
  if (!value) return std::string_view();
  if (is_group_id(value->as_string())) return value->as_string();
  return invalid_parameter(name, value->as_string(),
                           "Must be 1 to 128 letters, digits and punctuation characters");
}

Result<SentMessage> read_sent_message(const Parameters& parameters, std::string_view trace) {
  NARAD_TRY(const std::string_view body, parameters.required_text("MessageBody"));
  if (has_forbidden_character(body)) {
    return fault(Fault::invalid_message_contents,
                 cat("The message body has an invalid character: ", kAllowedCharacters, '.'));
  }
  NARAD_TRY(const std::string_view group, read_id(parameters, "MessageGroupId"));
  SentMessage out{{std::string(group), std::string(body)}, body.size(), md5_of_body(body), "", ""};
  NARAD_TRY(out.record.deduplication_id, read_id(parameters, "MessageDeduplicationId"));
  NARAD_TRY(const auto delay_s, parameters.number("DelaySeconds", kDelaySeconds));
  if (delay_s) out.record.delay = std::chrono::seconds(*delay_s);
  NARAD_TRY(Attributes attributes, read_attributes(parameters, "MessageAttributes"));
  NARAD_TRY(Attributes system, read_attributes(parameters, "MessageSystemAttributes"));
  if (attributes.empty() && system.empty() && trace.empty()) return out;
  for (const MessageAttribute& a : attributes) {
    out.bytes += a.name.size() + a.type.size() + a.value.size();
  }
  if (!attributes.empty()) out.attributes_md5 = md5_of_attributes(attributes);
  if (!system.empty()) out.system_attributes_md5 = md5_of_attributes(system);
  const std::size_t room = headers_room(body.size());
  NARAD_TRY(out.record.headers, to_headers(std::move(attributes), std::move(system), room));
  if (out.system_attributes_md5.empty()) add_trace(out.record.headers, trace, room);
  return out;
}

void write_sent_message(json::Writer& w, const SentMessage& m) {
  w.member("MessageId", to_string(m.record.id)).member("MD5OfMessageBody", m.body_md5);
  if (!m.attributes_md5.empty()) w.member("MD5OfMessageAttributes", m.attributes_md5);
  if (!m.sequence_number.empty()) w.member("SequenceNumber", m.sequence_number);
  if (m.system_attributes_md5.empty()) return;
  w.member("MD5OfMessageSystemAttributes", m.system_attributes_md5);
}

Result<WantedAttributes> read_wanted_attributes(const Parameters& parameters) {
  WantedAttributes out;
  NARAD_TRY(out.system, parameters.texts("MessageSystemAttributeNames"));
  NARAD_TRY(const auto older, parameters.texts("AttributeNames"));
  out.system.insert(out.system.end(), older.begin(), older.end());
  NARAD_TRY(out.message, parameters.texts("MessageAttributeNames"));
  if (out.system.size() + out.message.size() <= kWantedAttributesMax) return out;
  return bad_input(cat("A request may ask for at most ", kWantedAttributesMax, " attributes."));
}

void write_received_message(json::Writer& w, const Delivery& delivery,
                            const WantedAttributes& wanted) {
  const auto& [record, handle] = std::tie(delivery.leased.record, delivery.leased.handle);
  const Incarnation queue = delivery.topic.incarnation;
  const auto is_lost_in_xml = [&delivery](std::string_view text) {
    return delivery.in_xml && has_forbidden_character(text);
  };
  const bool is_text = is_utf8(record.payload) && !is_lost_in_xml(record.payload);
  const std::string base64 = is_text ? "" : to_base64(as_bytes(record.payload));
  const std::string& body = is_text ? record.payload : base64;
  w.begin_object().member("MessageId", to_string(record.id_at(queue, handle.partition)));
  w.member("ReceiptHandle", receipt_text(queue, handle));
  w.member("MD5OfBody", md5_of_body(body)).member("Body", body);

  const MessageAttributes stored = decode_attributes(record.attributes);
  if (!wanted.system.empty()) write_system_attributes(w, delivery, stored, wanted);
  Attributes attributes = stored.headers.empty() ? Attributes() : to_attributes(stored.headers);
  std::erase_if(attributes, [&](const MessageAttribute& a) {
    return !is_wanted(wanted.message, a.name) || (!is_text && a.name == kEncodingAttribute);
  });
  for (MessageAttribute& a : attributes) {
    if (!a.binary() && is_lost_in_xml(a.value)) a.type = "Binary";
  }
  if (!is_text) {
    const auto at =
        std::ranges::lower_bound(attributes, kEncodingAttribute, {}, &MessageAttribute::name);
    attributes.insert(at, {std::string(kEncodingAttribute), "String", "base64"});
  }
  if (!attributes.empty()) write_message_attributes(w, attributes);
  w.end_object();
}

}  // namespace narad::sqs
