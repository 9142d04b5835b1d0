#pragma once
// Translates between SQS messages and Narad's. Pure.
//
// The body is the payload, MessageGroupId is the key, and each message attribute is a header. Two
// further headers have names that no attribute can have: kTypesHeader is a JSON object with the
// data types other than String and Binary, and kTraceHeader is the system attribute AWSTraceHeader.
#include <string>
#include <string_view>
#include <vector>

#include "internal/frontend/api/messages/batch.h"
#include "internal/frontend/sqs/parameters.h"
#include "internal/messages/interface/broker.h"
#include "pkg/json/writer.h"

namespace narad::sqs {

inline constexpr std::string_view kTypesHeader = "sqs!types";
inline constexpr std::string_view kTraceHeader = "sqs!trace";
// The attribute that marks a body as the base64 of a payload that is not text.
inline constexpr std::string_view kEncodingAttribute = "Narad.BodyEncoding";

struct MessageAttribute {
  std::string name;
  std::string type;
  std::string value;  // decoded

  bool binary() const { return type.starts_with("Binary"); }
};

// Returns the MD5 digest of SQS in hex.
std::string md5_of_body(std::string_view body);
// REQUIRES: the attributes are sorted by name.
std::string md5_of_attributes(const std::vector<MessageAttribute>& attributes);

// A message of a SendMessage request, or of an entry of a batch.
struct SentMessage {
  api::BatchRecord record;  // its delay is unset if the request has none
  std::size_t bytes = 0;    // as SQS counts them: the body, and the message attributes
  std::string body_md5;
  std::string attributes_md5;  // this and the next are empty without such attributes
  std::string system_attributes_md5;
  std::string sequence_number = {};  // once it is stored in a FIFO queue
};
// `trace` is the request's X-Amzn-Trace-Id, which stands in for a missing AWSTraceHeader.
Result<SentMessage> read_sent_message(const Parameters& parameters, std::string_view trace = {});
// Reads a parameter with the syntax of MessageGroupId. Returns an empty text if it is absent.
Result<std::string_view> read_id(const Parameters& parameters, std::string_view name);
// Adds the members of the result to an open object. REQUIRES: the record has its id.
void write_sent_message(json::Writer& w, const SentMessage& message);

// The attributes that a ReceiveMessage request asks for, by name or by pattern.
struct WantedAttributes {
  std::vector<std::string_view> system;
  std::vector<std::string_view> message;
};
Result<WantedAttributes> read_wanted_attributes(const Parameters& parameters);

struct Delivery {
  const Topic& topic;
  const broker::LeasedMessage& leased;
  UnixMillis first_received{0};
  std::string_view region;
  bool in_xml = false;  // what XML cannot carry counts as binary
};
// Writes one element of `Messages`.
void write_received_message(json::Writer& w, const Delivery& delivery,
                            const WantedAttributes& wanted);

}  // namespace narad::sqs
