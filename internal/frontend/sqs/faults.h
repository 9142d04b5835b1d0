#pragma once
// The errors of the SQS protocol, and the responses that report them. Pure.
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/result.h"
#include "pkg/http/message.h"

namespace narad::sqs {

inline constexpr std::string_view kJsonType = "application/x-amz-json-1.0";

enum class Fault : std::uint8_t {
  access_denied,
  batch_entry_ids_not_distinct,
  batch_request_too_long,
  empty_batch_request,
  incomplete_signature,
  internal_failure,
  invalid_action,
  invalid_attribute_name,
  invalid_attribute_value,
  invalid_batch_entry_id,
  invalid_client_token_id,
  invalid_message_contents,
  invalid_parameter_value,
  malformed_input,
  message_not_inflight,
  missing_authentication_token,
  missing_parameter,
  over_limit,
  purge_queue_in_progress,
  queue_does_not_exist,
  queue_name_exists,
  receipt_handle_is_invalid,
  request_throttled,
  resource_not_found,
  service_unavailable,
  signature_does_not_match,
  too_many_entries_in_batch_request,
  unsupported_operation,
};

struct FaultInfo {
  std::string_view type;  // selects the SDK's exception class
  std::string_view code;  // what applications compare
  int status = 0;

  bool by_sender() const { return status < 500; }
};

// Returns an error that is reported as `fault`.
Error fault(Fault fault, std::string text);
// Returns how an error is reported. For one of the broker, its Errc decides.
FaultInfo fault_of(const Error& error);
// Returns the text for the client, which never reveals an internal failure's details. It names the
// queue's attributes in place of the topic's settings.
std::string fault_text(const Error& error);
http::Response fault_response(const Error& error);

// These have AWS's wording, which some clients match.
Error missing_parameter(std::string_view name);
Error invalid_parameter(std::string_view name, std::string_view value, std::string_view reason);
Error no_such_queue();

}  // namespace narad::sqs
