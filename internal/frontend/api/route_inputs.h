#pragma once
// The parameters and body fields that each route reads. They are taken from the OpenAPI document,
// so a route accepts exactly what is documented. Pure.
#include <string>
#include <string_view>
#include <vector>

namespace narad::api {

struct RouteInputs {
  struct Parameter {
    std::string name;
    bool is_switch = false;  // a boolean or an enumeration
  };
  std::vector<Parameter> query;  // at most 64
  bool reads_body = false;
  std::vector<std::string> body_fields;  // at the top level of a JSON body
};

// Returns the inputs of the route with this pattern, such as "GET /v1/topics". A route that is not
// documented has none. The result lives as long as the process. Thread-safe.
const RouteInputs& inputs_of(std::string_view pattern);

// Returns the OpenAPI 3.1 document (openapi.json, embedded by the build).
std::string_view openapi_document();

}  // namespace narad::api
