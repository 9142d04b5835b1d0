#pragma once
// Writes the responses of the Query protocol.
#include "pkg/http/message.h"

namespace narad::sqs {

// Turns the response of an action, or a fault_response(), into XML. Characters that XML cannot
// carry become U+FFFD. REQUIRES: the action has a plain name, unless the response is an error.
void convert_to_xml(http::Response& response, std::string_view action, std::string_view request_id);

}  // namespace narad::sqs
