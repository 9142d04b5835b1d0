#pragma once
// Translates between the attributes and tags of a queue and the row of its topic. Pure.
//
// VisibilityTimeout, MessageRetentionPeriod, RedrivePolicy, FifoQueue and DeduplicationScope are
// settings of the topic. The other attributes are annotations named "sqs:NAME", and the tags are
// annotations named "tag:KEY".
#include <span>
#include <string_view>

#include "internal/cluster/metastore/topics.h"
#include "internal/frontend/sqs/parameters.h"

namespace narad::sqs {

// The lease of a topic must have a length, so this one stands for a VisibilityTimeout of 0.
inline constexpr std::int64_t kNoVisibilityMillis = 1;

// Returns the kind of topic that a new queue needs, before its attributes are set: an ordered one
// for a FIFO queue. Fails for an invalid name.
Result<Topic> blank_queue(std::string_view name, const TextMap& attributes);
// Returns the change that sets the attributes. Does not check that a dead-letter queue exists.
Result<metastore::TopicPatch> patch_for_attributes(const Topic& queue, const TextMap& attributes,
                                                   UnixMillis now);
// Returns why an attribute in a file of definitions would have no effect on `topic`, or a bad one.
Result<void> check_imported_attribute(const Topic& topic, const std::string& name,
                                      const std::string& value);
// Returns the attributes that the queue has, without the counts of its messages. A stored
// encryption attribute or denying policy is left out, because it has no effect.
TextMap attributes_of(const Topic& topic, std::string_view region);
// Returns the first of the attributes that the queue does not have with that value. REQUIRES:
// patch_for_attributes() accepts them.
std::optional<std::string> first_difference(const Topic& topic, const TextMap& attributes);
// Whether GetQueueAttributes knows the name, even if the queue has no such attribute.
bool is_attribute_name(std::string_view name);

// Returns a stored attribute or its default, or an empty text.
std::string_view stored_attribute(const Topic& topic, std::string_view name);
// The same for a numeric attribute that has a default.
std::int64_t stored_number(const Topic& topic, std::string_view name);
bool stored_flag(const Topic& topic, std::string_view name);

TextMap tags_of(const Topic& topic);
// Returns the annotations that add `tags` to a queue that has `existing`.
Result<std::vector<Annotation>> tag_annotations(const TextMap& tags, TextMap existing);
std::string tag_annotation_name(std::string_view key);

}  // namespace narad::sqs
