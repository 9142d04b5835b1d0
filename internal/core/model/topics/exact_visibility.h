#pragma once
// The mark of a queue that was created through SQS. Its clients expect a message again as soon as
// its visibility timeout has ended, so only a nack gets the topic's backoff. Pure.
#include <algorithm>
#include <cstdint>
#include <string_view>

#include "internal/core/model/topics/topic.h"

namespace narad {

// The name of the annotation, whose value is "true".
inline constexpr std::string_view kExactVisibility = "sqs:ExactVisibilityTimeout";
// Owners obey the mark from this feature level on.
inline constexpr std::uint64_t kExactVisibilityLevel = 15;

inline bool has_exact_visibility(const Topic& topic) {
  return std::ranges::any_of(topic.annotations,
                             [](const Annotation& one) { return one.name == kExactVisibility; });
}

}  // namespace narad
