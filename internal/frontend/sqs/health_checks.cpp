#include "internal/frontend/sqs/health_checks.h"

#include <utility>

#include "internal/frontend/api/readiness_gate.h"

namespace narad::sqs {

http::ServerOptions with_health_checks(http::ServerOptions options) {
  options.served_when_full = api::is_health_check;
  return options;
}

http::Admit admit_with_health_checks(Endpoint& endpoint, const api::Api& api) {
  return [&endpoint, admit_api = api.admit()](http::Request& request) {
    return api::is_health_check(request.path()) ? admit_api(request) : endpoint.admit(request);
  };
}

http::Handler serve_with_health_checks(Endpoint& endpoint, api::Api& api) {
  return [&endpoint, &api](http::Request&& request) {
    return api::is_health_check(request.path()) ? api.handle(std::move(request))
                                                : endpoint.handle(std::move(request));
  };
}

}  // namespace narad::sqs
