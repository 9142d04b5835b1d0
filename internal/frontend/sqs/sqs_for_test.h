#pragma once
// What the tests and fuzz targets of this directory share.
#include "internal/cluster/metastore/topic_settings.h"
#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/parameters.h"
#include "internal/frontend/sqs/queue_attributes.h"

namespace narad::sqs {

// Parameters together with their document.
struct Body {
  explicit Body(std::string text)
      : document(std::move(parse_request_body(std::move(text)).value())) {}
  json::Document document;
  Parameters parameters{document.root()};
};

// Returns the code that an SDK would show, or "ok".
template <class T>
std::string_view code_of(const Result<T>& result) {
  return result ? "ok" : fault_of(result.error()).code;
}

// Returns the topic after SetQueueAttributes.
inline Result<Topic> with_attributes(Topic topic, const TextMap& attributes) {
  NARAD_TRY(const metastore::TopicPatch patch,
            patch_for_attributes(topic, attributes, UnixMillis(0)));
  metastore::copy_settings(patch, topic);
  NARAD_TRY(topic.annotations, patched(topic.annotations, patch.annotations));
  return topic;
}

}  // namespace narad::sqs
