// Fuzzes the parsers of the SQS endpoint. An input is header lines, an empty line and a body. No
// signature may verify, an accepted message must be received with the same digests, and accepted
// attributes must read back equal.
#include "internal/frontend/sqs/message_format.h"
#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/policies.h"
#include "internal/frontend/sqs/signature.h"
#include "internal/frontend/sqs/sqs_for_test.h"
#include "pkg/base/assert.h"
#include "pkg/json/fields.h"

namespace narad::sqs {
namespace {

template <class T>
bool accepted(const Result<T>& result) {
  if (result) return true;
  const http::Response response = fault_response(result.error());
  NARAD_ASSERT(response.status < 500 && parse_request_body(response.body).has_value());
  return false;
}

void fuzz_signature(std::string_view lines) {
  http::Request request;
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(line.size() + 1, lines.size()));
    if (line.starts_with('/')) request.target = line;
    request.headers.add(line.substr(0, line.find(':')), line.substr(line.find(':') + 1));
  }
  const Result<Signature> signature = read_signature(request);
  if (!accepted(signature)) return;
  NARAD_ASSERT(accepted(check_signature_time(signature.value(), signature.value().signed_at)));
  accepted(check_signature_time(signature.value(), UnixMillis(0)));
  NARAD_ASSERT(!accepted(verify_signature(request, signature.value(), {}, {})));
}

json::Document received(const broker::LeasedMessage& leased, const WantedAttributes& wanted) {
  json::Writer w;
  write_received_message(w, {Topic(), leased, UnixMillis(0), "r"}, wanted);
  return std::move(parse_request_body(w.take()).value());
}

void fuzz_message(const Parameters& given) {
  const Result<SentMessage> sent = read_sent_message(given);
  if (!accepted(sent)) return;
  json::Writer w;
  write_sent_message(w.begin_object(), sent.value());
  broker::LeasedMessage leased;
  leased.record.key = sent.value().record.key;
  leased.record.payload = sent.value().record.value;
  leased.record.attributes = encode_attributes({.headers = sent.value().record.headers});
  const json::Document all = received(leased, {{"All"}, {"All"}});
  NARAD_ASSERT(json::get<std::string_view>(all.root(), "MD5OfBody") == sent.value().body_md5);
  NARAD_ASSERT(json::get<std::string_view>(all.root(), "MD5OfMessageAttributes").value_or("") ==
               sent.value().attributes_md5);
  leased.record.payload += '\xff';
  if (const auto wanted = read_wanted_attributes(given); accepted(wanted)) {
    NARAD_ASSERT(received(leased, wanted.value()).root().find("MessageAttributes").has_value());
  }
}

void fuzz_attributes(const TextMap& attributes) {
  for (const auto& [name, value] : attributes) {
    const bool is_imported = check_imported_attribute(Topic(), name, value).has_value();
    NARAD_ASSERT(!is_imported || name == "LastModifiedTimestamp" || name == "RedrivePolicy" ||
                 name == "ExactVisibilityTimeout" || is_attribute_name(name));
  }
  const Result<Topic> fifo = blank_queue("q.fifo", attributes);
  Result<Topic> topic = with_attributes(accepted(fifo) ? fifo.value() : Topic(), attributes);
  if (!accepted(topic)) return;
  const auto difference = first_difference(topic.value(), attributes);
  // These two are settings of the topic, and read back without leading zeros.
  NARAD_ASSERT(!difference || attributes.at(*difference).empty() ||
               difference == "VisibilityTimeout" || difference == "MessageRetentionPeriod");
  if (const auto rest = without_statement(stored_attribute(topic.value(), "Policy"), "a")) {
    NARAD_ASSERT(with_attributes({}, {{"Policy", *rest}}).has_value());
  }
  topic.value().dead_letter_topic = "other";
  topic.value().max_deliveries = 1;
  NARAD_ASSERT(
      parse_redrive_policy(attributes_of(topic.value(), "r").at("RedrivePolicy")).has_value());
}

void fuzz_tags(const TextMap& tags) {
  const auto annotations = tag_annotations(tags, {});
  if (!accepted(annotations)) return;
  Topic topic;
  topic.annotations = annotations.value();
  NARAD_ASSERT(tags_of(topic) == tags);
}

void fuzz_name(std::string_view text) {
  if (const auto name = name_in_url(text); accepted(name) && is_plain_name(name.value())) {
    NARAD_ASSERT(name_in_url(queue_url("http://h", name.value())).value() == name.value());
  }
  if (const auto name = name_in_arn(text)) NARAD_ASSERT(name_in_arn(queue_arn("r", *name)) == name);
  const Incarnation queue(1);
  if (const auto handle = parse_receipt(queue, text); accepted(handle)) {
    NARAD_ASSERT(parse_receipt(queue, receipt_text(queue, handle.value())).value() ==
                 handle.value());
  }
  if (const auto task = parse_task_handle(text); accepted(task)) {
    NARAD_ASSERT(parse_task_handle(task_handle(task.value())).value().queue == task.value().queue);
  }
}

void fuzz_body(std::string body) {
  const auto document = parse_request_body(std::move(body));
  if (!accepted(document)) return;
  const Parameters given(document.value().root());
  fuzz_message(given);
  if (const auto entries = given.entries("Entry"); accepted(entries)) {
    for (const BatchEntry& entry : entries.value()) fuzz_message(entry.parameters);
  }
  if (const auto map = given.text_map("Attributes"); accepted(map)) fuzz_attributes(map.value());
  if (const auto map = given.text_map("Tags"); accepted(map)) fuzz_tags(map.value());
  if (const auto names = given.texts("Names"); accepted(names)) {
    for (const std::string_view name : names.value()) fuzz_name(name);
  }
}

}  // namespace
}  // namespace narad::sqs

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::size_t end_of_headers = input.find("\n\n");
  if (end_of_headers != input.npos) narad::sqs::fuzz_signature(input.substr(0, end_of_headers));
  narad::sqs::fuzz_body(std::string(input.substr(end_of_headers + 1)));
  return 0;
}
