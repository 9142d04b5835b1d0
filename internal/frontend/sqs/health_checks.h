#pragma once
// Adds the HTTP API's /healthz and /readyz to the SQS endpoint, for its load balancer. The endpoint
// and the Api must outlive the callbacks.
#include "internal/frontend/api/api.h"
#include "internal/frontend/sqs/endpoint.h"

namespace narad::sqs {

// Health checks are served even at the limit on connections.
http::ServerOptions with_health_checks(http::ServerOptions options);
http::Admit admit_with_health_checks(Endpoint& endpoint, const api::Api& api);
http::Handler serve_with_health_checks(Endpoint& endpoint, api::Api& api);

}  // namespace narad::sqs
