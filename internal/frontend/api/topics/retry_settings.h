#pragma once
// A topic's retry settings in the HTTP API: the backoff, max_deliveries and dead_letter_topic. This
// file checks who may set them, and writes them into a topic object. The rules that depend on other
// topics are in metastore/retry_rules.h.
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "internal/cluster/metastore/command.h"
#include "pkg/async/task.h"
#include "pkg/http/message.h"
#include "pkg/json/writer.h"

namespace narad::api {

struct Call;
struct Context;

// Returns a 403 response if the patch names a dead-letter topic to which the caller may not
// produce, or through which it could read `topic` without a grant. Returns a 409 response if the
// cluster's feature level is too low. Otherwise it notes in the patch who makes the link. `call`
// and `patch` outlive the task.
Task<std::optional<http::Response>> refuse_retries(Context& context, const Call& call,
                                                   std::string topic, metastore::RetryPatch& patch);

// Adds the settings that are turned on to an open topic object, and a warning if retention would
// delete a message before its retries have ended.
// Returns the warnings for a topic that was just created or changed, about settings that often do
// not do what their user expects. `before` is null for a new topic.
std::vector<std::string> surprises_of(const Topic* before, const Topic& after,
                                      bool names_keep_acked);

// `warnings` are added to those about the backoff.
void write_retry_fields(json::Writer& w, const Topic& topic, std::span<const std::string> warnings);

}  // namespace narad::api
