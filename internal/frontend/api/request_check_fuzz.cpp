// Fuzzes the check of requests. The input is "METHOD TARGET BODY", and after an empty line the
// names of header fields. The errors must stay small, and a request that passes has no parameter
// that its route lacks.
#include <algorithm>

#include "internal/frontend/api/request_check.h"
#include "internal/frontend/api/routes.h"
#include "pkg/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace narad;
  static const std::vector<api::RouteSpec> routes = api::route_table({});
  static const http::Router router = [] {
    http::Router all;
    for (std::size_t i = 0; i < routes.size(); ++i) {
      all.add(routes[i].pattern, static_cast<int>(i), routes[i].options);
    }
    return all;
  }();
  std::string_view rest(reinterpret_cast<const char*>(data), size);
  const auto next_word = [&rest] {
    const std::string_view word = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(word.size() + 1, rest.size()));
    return word;
  };
  http::Request request;
  request.method = http::parse_method(next_word());
  request.target = next_word();
  request.body = rest.substr(0, rest.find("\n\n"));
  rest.remove_prefix(std::min(request.body.size() + 2, rest.size()));
  while (!rest.empty()) request.headers.add(next_word(), "1");
  if (!request.target.starts_with('/')) return 0;
  request.match = router.match(request.method, request.path());
  if (request.match.route == nullptr) return 0;
  const api::RouteSpec& route = routes[static_cast<std::size_t>(request.match.route->id)];
  const api::RouteInputs& inputs = api::inputs_of(route.pattern);
  if (const Result<void> understood = api::check_request(inputs, request); !understood) {
    NARAD_ASSERT(understood.error().text().size() < 500);
    return 0;
  }
  for (const std::string& name : http::Query(request.query()).names()) {
    NARAD_ASSERT(name == "trace_id" ||
                 std::ranges::count(inputs.query, name, &api::RouteInputs::Parameter::name) > 0);
  }
  return 0;
}
