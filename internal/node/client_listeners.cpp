#include "internal/node/client_listeners.h"

#include <algorithm>

#include "internal/api/trusted_proxies.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"
#include "pkg/env/net.h"

namespace narad::node {
namespace {

Task<bool> stop_server(http::Server& server, Nanos grace) {
  co_await server.stop(grace);
  co_return true;
}

}  // namespace

ClientListeners::ClientListeners(Env& env, const Config& config, api::Api& api,
                                 const http::ServerOptions& options, Hooks hooks)
    : env_(env),
      hooks_(std::move(hooks)),
      count_refusal_(options.on_refusal),
      server_(env, share_of(options, config, [this] { return sqs_connections(); }),
              api::behind_proxies(config.http.trusted_proxies, api::ForwardedHost::replaces_host,
                                  admit_when_ready(api)),
              serve_when_ready(api)) {
  if (config.sqs.addr.empty()) return;
  sqs_ = std::make_unique<SqsListener>(
      env, config, api, share_of(options, config, [this] { return server_.stats().connections; }),
      hooks_.ready);
}

Result<void> ClientListeners::listen(const Endpoint& api_address) {
  NARAD_TRY(server_.listen(api_address));
  return sqs_ ? sqs_->listen() : ok();
}

Task<void> ClientListeners::stop(Nanos grace) {
  if (!sqs_) co_return co_await server_.stop(grace);
  ConcurrentTasks stopping(env_);
  stopping.add(stop_server(server_, grace));
  stopping.add(stop_server(sqs_->server(), grace));
  co_await stopping.run();
}

http::ServerOptions ClientListeners::share_of(
    http::ServerOptions all, const Config& config,
    std::function<std::size_t()> other_connections) const {
  all.connections_allowed = [this, most = all.connections_max,
                             others = std::move(other_connections)] {
    const std::size_t allowed = std::min(most, hooks_.connections_max());
    return allowed - std::min(allowed, others());
  };
  if (!config.sqs.addr.empty()) all.turned_away_max /= 2;
  return all;
}

// Until this node has caught up with the metadata, "no such topic" could be wrong.
http::Handler ClientListeners::serve_when_ready(api::Api& api) const {
  return [this, inner = api.handler()](http::Request&& request) {
    if (hooks_.ready() || is_always_served(request.path())) return inner(std::move(request));
    return not_ready(request);
  };
}

// So could "no such user", which a request with a large body gets before any handler runs. The
// callback may run on an I/O thread, so only the check that it returns may ask the node.
http::Admit ClientListeners::admit_when_ready(const api::Api& api) const {
  return [this, inner = api.admit()](http::Request& request) {
    http::Admission admission = inner(request);
    if (admission.before_large_body) {
      admission.before_large_body =
          [this, check = std::move(admission.before_large_body)](const http::Request& head) {
            return hooks_.ready() ? check(head) : refuse_large_body(head);
          };
    }
    return admission;
  };
}

Task<http::Response> ClientListeners::not_ready(const http::Request& request) const {
  http::Response response =
      http::error_response(503, cat("this node is not ready: ", hooks_.why_not_ready()));
  count_refusal_({request.match.route, request.method, response.status, response.body.size()});
  co_return response;
}

Task<std::optional<http::Response>> ClientListeners::refuse_large_body(
    const http::Request& request) const {
  co_return co_await not_ready(request);
}

}  // namespace narad::node
