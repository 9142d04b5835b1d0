#include "internal/frontend/sqs/queue_attributes.h"

#include <algorithm>
#include <array>

#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/policies.h"
#include "pkg/base/text.h"
#include "pkg/http/ascii.h"
#include "pkg/json/text.h"

namespace narad::sqs {
namespace {

constexpr std::string_view kAttributePrefix = "sqs:", kTagPrefix = "tag:";
constexpr Range kRetentionSeconds{60, 1'209'600};
constexpr std::size_t kAttributeBytesMax = 8192;
constexpr std::size_t kTagsMax = 50, kTagKeyCharactersMax = 128, kTagValueCharactersMax = 256;

struct StoredAttribute {
  std::string_view name;
  std::string_view initial = {};    // empty: a queue lacks the attribute until it is set
  std::optional<Range> range = {};  // of a number
};
constexpr std::array<StoredAttribute, 9> kStoredAttributes{{
    {"DelaySeconds", "0", kDelaySeconds},
    {"MaximumMessageSize", "1048576", kMessageBytes},
    {"ReceiveMessageWaitTimeSeconds", "0", kWaitSeconds},
    {"KmsDataKeyReusePeriodSeconds", "", Range{60, 86'400}},
    {"KmsMasterKeyId"},
    {"SqsManagedSseEnabled", "false"},
    {"Policy"},
    {"RedriveAllowPolicy"},
    {"RedrivePolicy"},  // only its spelling; the topic's settings decide
}};
constexpr std::array<std::string_view, 4> kFifoAttributes{
    "FifoQueue", "ContentBasedDeduplication", "DeduplicationScope", "FifoThroughputLimit"};

const StoredAttribute* find_stored(std::string_view name) {
  const auto* found = std::ranges::find(kStoredAttributes, name, &StoredAttribute::name);
  return found == kStoredAttributes.end() ? nullptr : found;
}

Error invalid_value(std::string_view name, std::string_view rule) {
  return fault(Fault::invalid_attribute_value,
               cat("Invalid value for the parameter ", name, ": it must be ", rule, '.'));
}

Result<std::int64_t> attribute_number(std::string_view name, std::string_view text, Range range) {
  const auto n = parse_number<std::int64_t>(text);
  if (n && *n >= range.least && *n <= range.most) return *n;
  return invalid_value(name, cat("an integer from ", range.least, " to ", range.most));
}

Error unknown_attribute(std::string_view name) {
  const bool fifo = std::ranges::count(kFifoAttributes, name) > 0;
  return fault(Fault::invalid_attribute_name,
               cat("Unknown Attribute ", name, '.',
                   fifo ? " It is only for FIFO queues, which Narad does not support." : ""));
}

Result<void> check_stored(const StoredAttribute& attribute, const std::string& value) {
  const std::string_view name = attribute.name;
  if (value.size() > kAttributeBytesMax) {
    return invalid_value(name, cat("at most ", kAttributeBytesMax, " bytes long"));
  }
  if (attribute.range) {
    NARAD_TRY(attribute_number(name, value, *attribute.range));
  } else if (name == "SqsManagedSseEnabled") {
    const bool valid =
        http::equal_ignoring_case(value, "true") || http::equal_ignoring_case(value, "false");
    if (!valid) return invalid_value(name, "true or false");
  } else if (name == "Policy" && !value.empty()) {
    return check_access_policy(value);
  } else if (name == "RedriveAllowPolicy" && !value.empty()) {
    NARAD_TRY(allows_source(value, ""));
  }
  return ok();
}

Result<void> add_to_patch(metastore::TopicPatch& patch, const std::string& name,
                          const std::string& value) {
  if (name == "VisibilityTimeout") {
    NARAD_TRY(const std::int64_t s, attribute_number(name, value, kVisibilitySeconds));
    patch.visibility_timeout_ms = std::max(s * 1000, kNoVisibilityMillis);
    return ok();
  }
  if (name == "MessageRetentionPeriod") {
    NARAD_TRY(const std::int64_t s, attribute_number(name, value, kRetentionSeconds));
    patch.retention_ms = s * 1000;
    return ok();
  }
  const StoredAttribute* stored = find_stored(name);
  if (stored == nullptr) return unknown_attribute(name);
  NARAD_TRY(check_stored(*stored, value));
  if (name == "RedrivePolicy") {
    NARAD_TRY(RedrivePolicy policy, value.empty() ? RedrivePolicy() : parse_redrive_policy(value));
    patch.retries.max_deliveries = policy.receives_max;
    patch.retries.dead_letter_topic = std::move(policy.dead_letter_queue);
  }
  if (value.empty()) {
    patch.annotations.removed.push_back(cat(kAttributePrefix, name));
  } else {
    patch.annotations.set.push_back({cat(kAttributePrefix, name), value});
  }
  return ok();
}

bool is_redrive_policy_of(const Topic& topic, std::string_view text) {
  const auto policy = parse_redrive_policy(text);
  return policy && policy.value() == RedrivePolicy{topic.dead_letter_topic, topic.max_deliveries};
}

bool is_true(const TextMap& attributes, std::string_view name) {
  const auto found = attributes.find(name);
  return found != attributes.end() && http::equal_ignoring_case(found->second, "true");
}

std::size_t characters_in(std::string_view utf8) {
  return static_cast<std::size_t>(
      std::ranges::count_if(utf8, [](char c) { return (c & 0xc0) != 0x80; }));
}

}  // namespace

Result<void> refuse_fifo(std::string_view name, const TextMap& attributes) {
  const bool by_name = name.ends_with(".fifo"), by_attribute = is_true(attributes, "FifoQueue");
  if (!by_name && !by_attribute) return ok();
  // With only one of the two, the request is invalid on AWS too.
  return fault(
      by_name && by_attribute ? Fault::unsupported_operation : Fault::invalid_parameter_value,
      "Narad does not support FIFO queues. Leave out the attribute FifoQueue, and the "
      "suffix .fifo of the name.");
}

Result<metastore::TopicPatch> patch_for_attributes(const TextMap& attributes, UnixMillis now) {
  metastore::TopicPatch patch;
  for (const auto& [name, value] : attributes) {
    NARAD_TRY(add_to_patch(patch, name, value));
  }
  const auto kms_key = attributes.find("KmsMasterKeyId");
  if (is_true(attributes, "SqsManagedSseEnabled") && kms_key != attributes.end() &&
      !kms_key->second.empty()) {
    return fault(Fault::invalid_attribute_name,
                 "You can use one type of server-side encryption (SSE) at one time. You can either "
                 "enable KMS SSE or SQS SSE.");
  }
  if (attributes.empty()) return patch;
  patch.annotations.set.push_back(
      {cat(kAttributePrefix, "LastModifiedTimestamp"), cat(now.value() / 1000)});
  return patch;
}

TextMap attributes_of(const Topic& topic, std::string_view region) {
  const std::string_view modified = stored_attribute(topic, "LastModifiedTimestamp");
  const std::int64_t modified_s = parse_number<std::int64_t>(modified).value_or(0);
  TextMap out{{"QueueArn", queue_arn(region, topic.name)},
              {"CreatedTimestamp", cat(topic.created_at_s)},
              {"LastModifiedTimestamp", cat(std::max(modified_s, topic.created_at_s))},
              {"VisibilityTimeout", cat(topic.visibility_timeout_ms / 1000)},
              {"MessageRetentionPeriod", cat(topic.retention_ms / 1000)}};
  for (const StoredAttribute& attribute : kStoredAttributes) {
    const std::string_view value = stored_attribute(topic, attribute.name);
    if (!value.empty()) out.emplace(attribute.name, value);
  }
  if (out.contains("KmsMasterKeyId")) out.emplace("KmsDataKeyReusePeriodSeconds", "300");
  // The native API may have changed the settings since.
  if (topic.max_deliveries == 0) {
    out.erase("RedrivePolicy");
  } else if (std::string& text = out["RedrivePolicy"]; !is_redrive_policy_of(topic, text)) {
    text = format_redrive_policy({topic.dead_letter_topic, topic.max_deliveries}, region);
  }
  return out;
}

std::optional<std::string> first_difference(const Topic& topic, const TextMap& attributes) {
  TextMap current = attributes_of(topic, kDefaultRegion);
  for (const auto& [name, value] : attributes) {
    if (name == "RedrivePolicy" && is_redrive_policy_of(topic, value)) continue;
    const std::string& has = current[name];
    if (json::compact(has).value_or(has) != json::compact(value).value_or(value)) return name;
  }
  return std::nullopt;
}

bool is_attribute_name(std::string_view name) {
  return find_stored(name) != nullptr || std::ranges::count(kFifoAttributes, name) > 0;
}

std::string_view stored_attribute(const Topic& topic, std::string_view name) {
  for (const Annotation& annotation : topic.annotations) {
    const std::string_view full = annotation.name;
    if (full.starts_with(kAttributePrefix) && full.substr(kAttributePrefix.size()) == name) {
      return annotation.value;
    }
  }
  const StoredAttribute* attribute = find_stored(name);
  return attribute == nullptr ? "" : attribute->initial;
}

std::int64_t stored_number(const Topic& topic, std::string_view name) {
  return parse_number<std::int64_t>(stored_attribute(topic, name)).value_or(0);
}

TextMap tags_of(const Topic& topic) {
  TextMap tags;
  for (const auto& [name, value] : topic.annotations) {
    if (name.starts_with(kTagPrefix)) tags.emplace(name.substr(kTagPrefix.size()), value);
  }
  return tags;
}

Result<std::vector<Annotation>> tag_annotations(const TextMap& tags, TextMap existing) {
  std::vector<Annotation> out;
  for (const auto& [key, value] : tags) {
    if (key.empty() || characters_in(key) > kTagKeyCharactersMax ||
        characters_in(value) > kTagValueCharactersMax || key.starts_with("aws:")) {
      return invalid_parameter("Tags", key,
                               "A key has 1 to 128 characters and does not begin with aws:, and a "
                               "value has at most 256");
    }
    existing[key];
    if (existing.size() > kTagsMax) {
      return bad_input(cat("Too many tags added for queue: it may have ", kTagsMax, '.'));
    }
    out.push_back({tag_annotation_name(key), value});
  }
  return out;
}

std::string tag_annotation_name(std::string_view key) { return cat(kTagPrefix, key); }

}  // namespace narad::sqs
