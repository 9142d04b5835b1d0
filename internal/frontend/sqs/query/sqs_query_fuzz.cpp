// Fuzzes the Query protocol. An input is a form. What is accepted must be JSON, an error must be
// the sender's, and any text must reach an XML parser unchanged unless XML cannot carry it.
#include "internal/frontend/sqs/faults.h"
#include "internal/frontend/sqs/parameters.h"
#include "internal/frontend/sqs/query/form.h"
#include "internal/frontend/sqs/query/xml.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"
#include "pkg/objstore/xml.h"

namespace narad::sqs {
namespace {

void fuzz_form(std::string_view input) {
  http::Request request;
  request.target = "/0/q";
  request.body = input;
  const std::string action = action_in_form(request);
  Result<std::string> text = form_as_json(request, action, true);
  if (text) {
    NARAD_ASSERT(parse_request_body(std::move(text).value()).has_value());
    return;
  }
  http::Response response = fault_response(text.error());
  convert_to_xml(response, action, "id");
  NARAD_ASSERT(response.status < 500 && objstore::parse_xml(response.body).has_value());
}

void fuzz_text(std::string_view input) {
  http::Response response;
  response.body = json::Writer().begin_object().member("Body", input).end_object().take();
  convert_to_xml(response, "Receive", "id");
  const objstore::XmlElement root = objstore::parse_xml(response.body).value();
  const std::string_view read = root.children.at(0).text_of("Body");
  NARAD_ASSERT(read == input || read.find("\xef\xbf\xbd") != read.npos);
}

}  // namespace
}  // namespace narad::sqs

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  narad::sqs::fuzz_form(input);
  narad::sqs::fuzz_text(input);
  return 0;
}
