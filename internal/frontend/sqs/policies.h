#pragma once
// The three attributes of a queue whose values are JSON documents. Pure.
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/result.h"

namespace narad::sqs {

struct RedrivePolicy {
  std::string dead_letter_queue;
  std::uint32_t receives_max = 0;
  friend bool operator==(const RedrivePolicy&, const RedrivePolicy&) = default;
};
Result<RedrivePolicy> parse_redrive_policy(std::string_view text);
std::string format_redrive_policy(const RedrivePolicy& policy, std::string_view region);
// Returns the policy as SQS reports it, whether its count was given as a number or as a string.
std::string with_count_as_number(std::string redrive_policy);

// Returns whether a RedriveAllowPolicy lets `source` use the queue as its dead-letter queue. Fails
// if the policy is invalid.
Result<bool> allows_source(std::string_view redrive_allow_policy, std::string_view source);

// Fails unless the text is an access policy whose statements all allow.
Result<void> check_access_policy(std::string_view text);
// Returns the policy without the statement whose Sid is `label`, an empty text if no other is left,
// or nullopt if there is no such statement.
std::optional<std::string> without_statement(std::string_view policy, std::string_view label);

}  // namespace narad::sqs
