#include "internal/frontend/sqs/deadlines.h"

#include <string>
#include <utility>

#include "internal/frontend/api/deadlines.h"
#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/query/form.h"
#include "internal/frontend/sqs/query/query_json.h"
#include "internal/frontend/sqs/query/xml.h"

namespace narad::sqs {
namespace {

http::Response late_json_response() {
  return fault_response(fault(Fault::service_unavailable, std::string(api::kLateText)));
}

template <auto kConvert>
http::Response late_query_response() {
  http::Response response = late_json_response();
  kConvert(response, "", "");
  return response;
}

}  // namespace

http::Admit with_deadline(http::Admit inner, Nanos deadline) {
  return [inner = std::move(inner), deadline](http::Request& request) {
    http::Admission admission = inner(request);
    admission.deadline = {deadline, gets_xml(request) ? late_query_response<convert_to_xml>
                                    : uses_query(request)
                                        ? late_query_response<convert_to_query_json>
                                        : late_json_response};
    return admission;
  };
}

}  // namespace narad::sqs
