#pragma once
// A topic's retry settings in the HTTP API: the backoff, max_deliveries and dead_letter_topic. This
// file checks who may set them, and writes them into a topic object. The rules that depend on other
// topics are in metastore/retry_rules.h.
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "pkg/http/message.h"
#include "pkg/json/writer.h"

namespace narad::api {

struct Call;
struct Context;

// Returns a 403 response if the patch names a dead-letter topic to which the caller may not
// produce, or through which it could read `topic` without a grant. Otherwise it notes in the patch
// who makes the link.
std::optional<http::Response> refuse_retries(const Context& context, const Call& call,
                                             std::string_view topic, metastore::RetryPatch& patch);

// Returns the warnings for a topic that was just created or changed, about settings that often do
// not do what their user expects. `before` is null for a new topic.
std::vector<std::string> surprises_of(const Topic* before, const Topic& after,
                                      bool names_keep_acked);

// Adds the settings that are turned on to an open topic object, and a warning if retention would
// delete a message before its retries have ended. `warnings` are added to those about the backoff.
void write_retry_fields(json::Writer& w, const Topic& topic, std::span<const std::string> warnings);

}  // namespace narad::api
