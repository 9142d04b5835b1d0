#pragma once
// The members that the two protocols spell differently. Any other is a text or a structure with
// the same name in both.
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/text.h"

namespace narad::sqs {

enum class Shape : std::uint8_t {
  number,
  list,  // "NAME.1" in a form; a repeated element in XML
  map,   // a list whose items have `key` and "Value"
};

struct QueryMember {
  std::string_view json;
  Shape shape;
  std::string_view query = json;  // a leading '*' stands for the action's name
  std::string_view key = {};

  std::string name_in(std::string_view action) const {
    return query.starts_with('*') ? cat(action, query.substr(1)) : std::string(query);
  }
};

inline constexpr auto kQueryMembers = std::to_array<QueryMember>({
    {"DelaySeconds", Shape::number},
    {"MaxNumberOfMessages", Shape::number},
    {"MaxNumberOfMessagesPerSecond", Shape::number},
    {"MaxResults", Shape::number},
    {"VisibilityTimeout", Shape::number},
    {"WaitTimeSeconds", Shape::number},
    {"AWSAccountIds", Shape::list, "AWSAccountId"},
    {"Actions", Shape::list, "ActionName"},
    {"AttributeNames", Shape::list, "AttributeName"},
    {"BinaryListValues", Shape::list, "BinaryListValue"},
    {"Entries", Shape::list, "*RequestEntry"},
    {"Failed", Shape::list, "BatchResultErrorEntry"},
    {"MessageAttributeNames", Shape::list, "MessageAttributeName"},
    {"MessageSystemAttributeNames", Shape::list, "MessageSystemAttributeName"},
    {"Messages", Shape::list, "Message"},
    {"QueueUrls", Shape::list, "QueueUrl"},
    {"queueUrls", Shape::list, "QueueUrl"},
    {"Results", Shape::list, "*ResultEntry"},
    {"StringListValues", Shape::list, "StringListValue"},
    {"Successful", Shape::list, "*ResultEntry"},
    {"TagKeys", Shape::list, "TagKey"},
    {"Attributes", Shape::map, "Attribute", "Name"},
    {"MessageAttributes", Shape::map, "MessageAttribute", "Name"},
    {"MessageSystemAttributes", Shape::map, "MessageSystemAttribute", "Name"},
    {"Tags", Shape::map, "Tag", "Key"},
});

}  // namespace narad::sqs
