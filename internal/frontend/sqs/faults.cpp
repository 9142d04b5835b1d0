#include "internal/frontend/sqs/faults.h"

#include "internal/frontend/sqs/parameters.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/reasons.h"

namespace narad::sqs {
namespace {

// An Error carries its Fault in place of an errno, from this number on.
constexpr int kFirstFaultErrno = 1 << 20;
constexpr std::size_t kFaultTextBytesMax = 1000;  // a text may quote the request

FaultInfo info_of(Fault fault) {
  switch (fault) {
    case Fault::access_denied:
      return {"AccessDeniedException", "AccessDenied", 403};
    case Fault::batch_entry_ids_not_distinct:
      return {"BatchEntryIdsNotDistinct", "AWS.SimpleQueueService.BatchEntryIdsNotDistinct", 400};
    case Fault::batch_request_too_long:
      return {"BatchRequestTooLong", "AWS.SimpleQueueService.BatchRequestTooLong", 400};
    case Fault::empty_batch_request:
      return {"EmptyBatchRequest", "AWS.SimpleQueueService.EmptyBatchRequest", 400};
    case Fault::incomplete_signature:
      return {"IncompleteSignatureException", "IncompleteSignature", 400};
    case Fault::invalid_action:
      return {"UnknownOperationException", "InvalidAction", 400};
    case Fault::invalid_attribute_name:
      return {"InvalidAttributeName", "InvalidAttributeName", 400};
    case Fault::invalid_attribute_value:
      return {"InvalidAttributeValue", "InvalidAttributeValue", 400};
    case Fault::invalid_batch_entry_id:
      return {"InvalidBatchEntryId", "AWS.SimpleQueueService.InvalidBatchEntryId", 400};
    case Fault::invalid_client_token_id:
      return {"UnrecognizedClientException", "InvalidClientTokenId", 403};
    case Fault::invalid_message_contents:
      return {"InvalidMessageContents", "InvalidMessageContents", 400};
    case Fault::invalid_parameter_value:
      return {"InvalidParameterValueException", "InvalidParameterValue", 400};
    case Fault::malformed_input:
      return {"SerializationException", "MalformedInput", 400};
    case Fault::message_not_inflight:
      return {"MessageNotInflight", "AWS.SimpleQueueService.MessageNotInflight", 400};
    case Fault::missing_authentication_token:
      return {"MissingAuthenticationTokenException", "MissingAuthenticationToken", 403};
    case Fault::missing_parameter:
      return {"MissingRequiredParameterException", "MissingParameter", 400};
    case Fault::over_limit:
      return {"OverLimit", "OverLimit", 403};
    case Fault::purge_queue_in_progress:
      return {"PurgeQueueInProgress", "AWS.SimpleQueueService.PurgeQueueInProgress", 403};
    case Fault::queue_does_not_exist:
      return {"QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue", 400};
    case Fault::queue_name_exists:
      return {"QueueNameExists", "QueueAlreadyExists", 400};
    case Fault::receipt_handle_is_invalid:
      return {"ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", 404};
    case Fault::request_throttled:
      return {"RequestThrottled", "RequestThrottled", 403};
    case Fault::resource_not_found:
      return {"ResourceNotFoundException", "ResourceNotFoundException", 404};
    case Fault::service_unavailable:
      return {"ServiceUnavailable", "ServiceUnavailable", 503};
    case Fault::signature_does_not_match:
      return {"InvalidSignatureException", "SignatureDoesNotMatch", 403};
    case Fault::too_many_entries_in_batch_request:
      return {"TooManyEntriesInBatchRequest", "AWS.SimpleQueueService.TooManyEntriesInBatchRequest",
              400};
    case Fault::unsupported_operation:
      return {"UnsupportedOperation", "AWS.SimpleQueueService.UnsupportedOperation", 400};
    case Fault::internal_failure:
      break;
  }
  return {"InternalFailure", "InternalFailure", 500};
}

Fault fault_for(Errc code) {
  switch (code) {
    case Errc::invalid_argument:
    case Errc::exists:
    case Errc::conflict:
    case Errc::too_large:
      return Fault::invalid_parameter_value;
    case Errc::unauthenticated:
    case Errc::forbidden:
      return Fault::access_denied;
    case Errc::not_found:
      return Fault::queue_does_not_exist;
    case Errc::busy:
      return Fault::request_throttled;
    case Errc::not_owner:
    case Errc::not_leader:
    case Errc::unavailable:
    case Errc::unknown_outcome:
    case Errc::owner_down:
    case Errc::unreachable:
      return Fault::service_unavailable;
    case Errc::gone:
    case Errc::data_loss:
    case Errc::internal:
    case Errc::cancelled:
      break;
  }
  return Fault::internal_failure;
}

std::string in_terms_of_sqs(std::string text) {
  constexpr std::pair<std::string_view, std::string_view> kTerms[] = {
      {"retention_ms", "MessageRetentionPeriod"},
      {"visibility_timeout_ms", "VisibilityTimeout"},
      {"max_deliveries", "maxReceiveCount"},
      {"dead_letter_topic", "deadLetterTargetArn"},
      {"delay_ms", "DelaySeconds"},
      {"deduplication_id", "MessageDeduplicationId"},
      {"deduplication_scope", "DeduplicationScope"}};
  const auto is_in_word = [&text](std::size_t at) {
    return at < text.size() && is_plain_name({&text[at], 1});
  };
  for (const auto& [native, own] : kTerms) {
    for (std::size_t at = 0; (at = text.find(native, at)) != text.npos; ++at) {
      if (!is_in_word(at - 1) && !is_in_word(at + native.size()))
        text.replace(at, native.size(), own);
    }
  }
  return text;
}

}  // namespace

Error fault(Fault fault, std::string text) {
  return {Errc::invalid_argument, std::move(text), kFirstFaultErrno + static_cast<int>(fault)};
}

FaultInfo fault_of(const Error& error) {
  // SDKs do not repeat this one.
  if (error.has(reasons::kTopicProtected)) return info_of(Fault::access_denied);
  const int own = error.os_errno() - kFirstFaultErrno;
  return info_of(own >= 0 ? static_cast<Fault>(own) : fault_for(error.code()));
}

std::string fault_text(const Error& error) {
  if (fault_of(error).status == 500) return "The request failed. The node's log has the cause.";
  std::string text = abridged(error.text(), kFaultTextBytesMax);
  return error.os_errno() >= kFirstFaultErrno ? text : in_terms_of_sqs(std::move(text));
}

http::Response fault_response(const Error& error) {
  const FaultInfo info = fault_of(error);
  json::Writer w;
  w.begin_object().member("__type", cat("com.amazonaws.sqs#", info.type));
  w.member("message", fault_text(error)).end_object();
  http::Response response{info.status, w.take(), kJsonType, {}};
  response.headers.add("x-amzn-query-error",
                       cat(info.code, info.by_sender() ? ";Sender" : ";Receiver"));
  return response;
}

Error missing_parameter(std::string_view name) {
  return fault(Fault::missing_parameter, cat("The request must contain the parameter ", name, '.'));
}

Error invalid_parameter(std::string_view name, std::string_view value, std::string_view reason) {
  return fault(Fault::invalid_parameter_value,
               cat("Value ", value, " for parameter ", name, " is invalid. Reason: ", reason, '.'));
}

Error no_such_queue() { return {Errc::not_found, "The specified queue does not exist."}; }

}  // namespace narad::sqs
