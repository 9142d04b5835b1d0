#include "internal/frontend/sqs/deadlines.h"

#include <string>
#include <string_view>
#include <utility>

#include "internal/frontend/api/deadlines.h"
#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/query/form.h"
#include "internal/frontend/sqs/query/query_json.h"
#include "internal/frontend/sqs/query/xml.h"

namespace narad::sqs {
namespace {

http::Response unavailable_in_json(std::string_view why) {
  return fault_response(fault(Fault::service_unavailable, std::string(why)));
}

template <auto kConvert>
http::Response unavailable_in_query(std::string_view why) {
  http::Response response = unavailable_in_json(why);
  kConvert(response, "", "");
  return response;
}

template <auto kUnavailable>
void set_late_responses(http::Admission& admission, Nanos deadline) {
  admission.deadline = {deadline, [] { return kUnavailable(api::kLateText); }};
  admission.unavailable = kUnavailable;
}

}  // namespace

http::Admit with_deadline(http::Admit inner, Nanos deadline) {
  return [inner = std::move(inner), deadline](http::Request& request) {
    http::Admission admission = inner(request);
    if (gets_xml(request)) {
      set_late_responses<unavailable_in_query<convert_to_xml>>(admission, deadline);
    } else if (uses_query(request)) {
      set_late_responses<unavailable_in_query<convert_to_query_json>>(admission, deadline);
    } else {
      set_late_responses<unavailable_in_json>(admission, deadline);
    }
    return admission;
  };
}

}  // namespace narad::sqs
