#include "internal/node/sqs_listener.h"

#include <utility>

#include "internal/frontend/api/deadlines.h"
#include "internal/frontend/api/trusted_proxies.h"
#include "internal/frontend/sqs/deadlines.h"
#include "internal/frontend/sqs/health_checks.h"
#include "pkg/env/net.h"

namespace narad::node {

SqsListener::SqsListener(Env& env, const Config& config, api::Api& api, http::ServerOptions options,
                         std::function<bool()> ready)
    : env_(env),
      address_(config.sqs.addr),
      secured_(config.security.enabled),
      endpoint_(api.context(),
                {config.sqs.public_url, !config.http.tls_cert_file.empty(), std::move(ready)}),
      server_(
          env, sqs::with_health_checks(std::move(options)),
          api::behind_proxies(config.http.trusted_proxies, api::ForwardedHost::ignored,
                              sqs::with_deadline(sqs::admit_with_health_checks(endpoint_, api),
                                                 api::usual_deadline(config.http.write_timeout))),
          sqs::serve_with_health_checks(endpoint_, api)) {}

Result<void> SqsListener::listen() {
  const auto at = parse_endpoint(address_);
  const Result<void> listening = at ? server_.listen(at.value()) : Result<void>(at.error());
  if (!listening) return listening.error().with_context("sqs.addr");
  NARAD_LOG_INFO(env_.log, "serving SQS", {"sqs_addr", to_string(server_.local().front())});
  if (!secured_ && !is_loopback(at.value())) {
    NARAD_LOG_WARN(env_.log,
                   "security.enabled=false: anyone who can reach this address has full access",
                   {"sqs_addr", address_});
  }
  return ok();
}

}  // namespace narad::node
