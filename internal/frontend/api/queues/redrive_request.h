#pragma once
// The body of a request that starts a redrive. Pure.
#include <string>
#include <vector>

#include "internal/messages/interface/queues.h"

namespace narad::api {

// An empty body selects every message. Errors: invalid_argument.
Result<messages::RedriveRequest> parse_redrive_request(std::string body);
std::string filter_json(const MessageFilter& filter);
// Returns what the request selects, for the audit log.
std::vector<std::string> audit_details(const messages::RedriveRequest& request);

}  // namespace narad::api
