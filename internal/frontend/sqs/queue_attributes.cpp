#include "internal/frontend/sqs/queue_attributes.h"

#include <algorithm>
#include <array>
#include <utility>

#include "internal/core/model/topics/exact_visibility.h"
#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/names.h"
#include "internal/frontend/sqs/policies.h"
#include "pkg/base/text.h"
#include "pkg/base/utf8.h"
#include "pkg/http/ascii.h"
#include "pkg/json/text.h"

namespace narad::sqs {
namespace {

constexpr std::string_view kAttributePrefix = "sqs:", kTagPrefix = "tag:";
constexpr std::string_view kReusePeriod = "KmsDataKeyReusePeriodSeconds", kUsualReusePeriod = "300";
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
    {kReusePeriod, "", Range{60, 86'400}},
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

bool is_fifo_attribute(std::string_view name) {
  return std::ranges::count(kFifoAttributes, name) > 0;
}

Result<bool> attribute_flag(std::string_view name, std::string_view text) {
  const bool set = http::equal_ignoring_case(text, "true");
  if (set || http::equal_ignoring_case(text, "false")) return set;
  return invalid_value(name, "true or false");
}

Error unknown_attribute(std::string_view name) {
  return fault(Fault::invalid_attribute_name,
               cat("Unknown Attribute ", name, '.',
                   is_fifo_attribute(name) ? " It is only for FIFO queues." : ""));
}

bool is_true(std::string_view text) { return http::equal_ignoring_case(text, "true"); }

// Fails if the value promises a protection that Narad does not give. Release 0.15.0 stored such
// values.
Result<void> check_promise(std::string_view name, std::string_view value) {
  if (value.empty()) return ok();
  if (name == "Policy") return check_access_policy(value);
  if (name != "KmsMasterKeyId" && (name != "SqsManagedSseEnabled" || !is_true(value))) return ok();
  return fault(Fault::invalid_attribute_value,
               cat("Invalid value for the parameter ", name,
                   ": Narad does not encrypt the messages that it stores. Leave out the attribute, "
                   "and encrypt the disks."));
}

Result<void> check_stored(const StoredAttribute& attribute, const std::string& value) {
  const std::string_view name = attribute.name;
  if (value.size() > kAttributeBytesMax) {
    return invalid_value(name, cat("at most ", kAttributeBytesMax, " bytes long"));
  }
  if (attribute.range) {
    NARAD_TRY(attribute_number(name, value, *attribute.range));
  } else if (name == "SqsManagedSseEnabled") {
    NARAD_TRY(attribute_flag(name, value));
  } else if (name == "RedriveAllowPolicy" && !value.empty()) {
    NARAD_TRY(allows_source(value, ""));
  }
  return check_promise(name, value);
}

Result<void> add_to_patch(metastore::TopicPatch& patch, const std::string& name,
                          const std::string& value) {
  if (name == "VisibilityTimeout") {
    NARAD_TRY(const std::int64_t s, attribute_number(name, value, kVisibilitySeconds));
    patch.visibility_timeout_ms = std::max(s * 1000, kNoVisibilityMillis);
    return ok();
  }
  if (name == "MessageRetentionPeriod") {
    // A queue that keeps its messages forever shows the period 0, which a client may give back.
    const Range range = value == "0" ? Range{0, 0} : kRetentionSeconds;
    NARAD_TRY(const std::int64_t s, attribute_number(name, value, range));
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

Result<void> add_fifo_to_patch(metastore::TopicPatch& patch, const std::string& name,
                               std::string value) {
  if (name == "DeduplicationScope") {
    if (value != "queue" && value != "messageGroup")
      return invalid_value(name, "queue or messageGroup");
    patch.ordering.topic_scope = value == "queue";
    return ok();
  }
  if (name == "FifoThroughputLimit") {
    if (value != "perQueue" && value != "perMessageGroupId")
      return invalid_value(name, "perQueue or perMessageGroupId");
  } else {
    NARAD_TRY(const bool set, attribute_flag(name, value));
    if (name == "FifoQueue") {
      if (set) return ok();
      return invalid_value(name, "true, because a queue cannot change its type");
    }
    value = set ? "true" : "false";
  }
  patch.annotations.set.push_back({cat(kAttributePrefix, name), std::move(value)});
  return ok();
}

Result<void> check_scope(const Topic& queue, const TextMap& attributes,
                         const OrderingPatch& patch) {
  if (!patch.topic_scope.value_or(queue.ordering.topic_scope)) return ok();
  if (queue.partitions > 1) {
    return invalid_value("DeduplicationScope",
                         "messageGroup, because the queue has several partitions");
  }
  const auto given = attributes.find("FifoThroughputLimit");
  if (given == attributes.end() && !patch.topic_scope) return ok();
  const std::string_view limit =
      given != attributes.end() ? given->second : stored_attribute(queue, "FifoThroughputLimit");
  if (limit != "perMessageGroupId") return ok();
  return invalid_value("FifoThroughputLimit", "perQueue while DeduplicationScope is queue");
}

bool is_redrive_policy_of(const Topic& topic, std::string_view text) {
  const auto policy = parse_redrive_policy(text);
  return policy && policy.value() == RedrivePolicy{topic.dead_letter_topic, topic.max_deliveries};
}

}  // namespace

Result<Topic> blank_queue(std::string_view name, const TextMap& attributes) {
  constexpr std::string_view kSuffix = ".fifo";
  bool fifo = false;
  if (const auto given = attributes.find("FifoQueue"); given != attributes.end()) {
    NARAD_TRY(fifo, attribute_flag(given->first, given->second));
  }
  if (fifo != name.ends_with(kSuffix)) {
    return invalid_parameter(
        "QueueName", name, "It must end with .fifo if and only if the attribute FifoQueue is true");
  }
  if (name.size() > 80 ||
      !is_plain_name(name.substr(0, name.size() - (fifo ? kSuffix.size() : 0)))) {
    return invalid_parameter(
        "QueueName", name,
        "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length");
  }
  Topic queue;
  queue.partitions = 1;
  if (fifo) queue.ordering = {kOrderedWindowMillis, true, true};
  return queue;
}

Result<metastore::TopicPatch> patch_for_attributes(const Topic& queue, const TextMap& attributes,
                                                   UnixMillis now) {
  metastore::TopicPatch patch;
  for (const auto& [name, value] : attributes) {
    const bool for_fifo = queue.ordering.ordered && is_fifo_attribute(name);
    NARAD_TRY(for_fifo ? add_fifo_to_patch(patch, name, value) : add_to_patch(patch, name, value));
  }
  if (queue.ordering.ordered) {
    NARAD_TRY(check_scope(queue, attributes, patch.ordering));
  }
  if (attributes.empty()) return patch;
  patch.annotations.set.push_back(
      {cat(kAttributePrefix, "LastModifiedTimestamp"), cat(now.value() / 1000)});
  return patch;
}

Result<void> check_imported_attribute(const Topic& topic, const std::string& name,
                                      const std::string& value) {
  static constexpr std::pair<std::string_view, std::string_view> kSettings[] = {
      {"VisibilityTimeout", "visibility_timeout_ms"},
      {"MessageRetentionPeriod", "retention_ms"},
      {"RedrivePolicy", "max_deliveries and dead_letter_topic"},
      {"FifoQueue", "ordered"},
      {"DeduplicationScope", "deduplication_scope"}};
  if (name == "LastModifiedTimestamp") return ok();
  if (name == kExactVisibility.substr(kAttributePrefix.size()))
    return value == "true" ? Result<void>(ok()) : invalid_value(name, "true, or be left out");
  if (name == "RedrivePolicy" && is_redrive_policy_of(topic, value)) return ok();
  for (const auto& [attribute, setting] : kSettings) {
    if (name == attribute) return bad_input(cat("set ", setting, " instead"));
  }
  metastore::TopicPatch unused;
  const bool for_fifo = topic.ordering.ordered && is_fifo_attribute(name);
  return for_fifo ? add_fifo_to_patch(unused, name, value) : add_to_patch(unused, name, value);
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
    std::string_view value = stored_attribute(topic, attribute.name);
    if (!check_promise(attribute.name, value)) value = attribute.initial;
    if (!value.empty()) out.emplace(attribute.name, value);
  }
  // Tools send this value unasked, and do not expect it back from a queue without a key.
  if (stored_attribute(topic, kReusePeriod) == kUsualReusePeriod)
    out.erase(std::string(kReusePeriod));
  if (topic.ordering.ordered) {
    const std::string_view limit = stored_attribute(topic, "FifoThroughputLimit");
    out["FifoQueue"] = "true";
    out["ContentBasedDeduplication"] =
        stored_flag(topic, "ContentBasedDeduplication") ? "true" : "false";
    out["DeduplicationScope"] = topic.ordering.topic_scope ? "queue" : "messageGroup";
    out["FifoThroughputLimit"] = limit.empty() ? "perQueue" : limit;
  }
  // The native API may have changed the settings since.
  if (topic.max_deliveries == 0) {
    out.erase("RedrivePolicy");
  } else if (std::string& text = out["RedrivePolicy"]; !is_redrive_policy_of(topic, text)) {
    text = format_redrive_policy({topic.dead_letter_topic, topic.max_deliveries}, region);
  } else {
    text = with_count_as_number(std::move(text));
  }
  return out;
}

std::optional<std::string> first_difference(const Topic& topic, const TextMap& attributes) {
  TextMap current = attributes_of(topic, kDefaultRegion);
  current.emplace(kReusePeriod, kUsualReusePeriod);
  for (const auto& [name, value] : attributes) {
    if (name == "RedrivePolicy" && is_redrive_policy_of(topic, value)) continue;
    const std::string& has = current[name];
    if ((has == "true" || has == "false") && http::equal_ignoring_case(has, value)) continue;
    if (json::compact(has).value_or(has) != json::compact(value).value_or(value)) return name;
  }
  return std::nullopt;
}

bool is_attribute_name(std::string_view name) {
  return find_stored(name) != nullptr || is_fifo_attribute(name);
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

bool stored_flag(const Topic& topic, std::string_view name) {
  return is_true(stored_attribute(topic, name));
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
    if (key.empty() || count_characters(key) > kTagKeyCharactersMax ||
        count_characters(value) > kTagValueCharactersMax || key.starts_with("aws:")) {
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
