#pragma once
// Writes the responses to Query requests that accept only JSON. They have the envelope of the XML
// responses, and so differ from those of the JSON protocol.
#include "pkg/http/message.h"

namespace narad::sqs {

// Whether the request uses the Query protocol, and does not ask for JSON alone.
bool gets_xml(const http::Request& request);

// Like convert_to_xml().
void convert_to_query_json(http::Response& response, std::string_view action,
                           std::string_view request_id);

}  // namespace narad::sqs
