#pragma once
// A topic's retry settings in the HTTP API: the backoff, max_deliveries and
// dead_letter_topic. This file reads them from a request, checks who may set them, and writes them
// into a topic object. The rules that depend on other topics are in metastore/retry_rules.h.
#include <optional>
#include <string>

#include "internal/cluster/metastore/command.h"
#include "pkg/async/task.h"
#include "pkg/http/message.h"
#include "pkg/json/decode.h"
#include "pkg/json/writer.h"

namespace narad::api {

struct Call;
struct Context;

// The retry settings as the client sent them.
struct RetryFields {
  std::optional<std::int64_t> redelivery_backoff_ms;
  std::optional<std::int64_t> max_deliveries;
  std::optional<std::string> dead_letter_topic;
  std::optional<std::string> multiplier = {};  // JSON text
  std::optional<std::int64_t> backoff_max_ms = {};
};
void read_retry_fields(json::Decoder& decoder, RetryFields& out);
// Returns "1.5" for 150.
std::string format_percent(std::uint32_t percent);

// These validate the fields of a PATCH and of a create request. For a new topic, settings that are
// off are left out, so that they need no feature level. Errors: invalid_argument.
Result<metastore::RetryPatch> resolve_retry_change(RetryFields fields);
Result<metastore::RetryPatch> resolve_new_retries(RetryFields fields);

// Returns a 403 response if the patch names a dead-letter topic to which the caller may not
// produce, or through which it could read `topic` without a grant. Returns a 409 response if the
// cluster's feature level is too low. Otherwise it notes in the patch who makes the link. `call`
// and `patch` outlive the task.
Task<std::optional<http::Response>> refuse_retries(Context& context, const Call& call,
                                                   std::string topic, metastore::RetryPatch& patch);

// Adds the settings that are turned on to an open topic object, and a warning if retention would
// delete a message before its retries have ended.
// A `warning` that is not empty is added to those about the backoff.
void write_retry_fields(json::Writer& w, const Topic& topic, std::string_view warning = {});

}  // namespace narad::api
