#include "internal/node/client_listeners.h"

#include <algorithm>

#include "internal/frontend/api/deadlines.h"
#include "internal/frontend/api/trusted_proxies.h"
#include "pkg/async/concurrent_tasks.h"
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
      gate_(api, hooks_.ready, hooks_.why_not_ready),
      server_(env, share_of(options, config, [this] { return sqs_connections(); }),
              api::behind_proxies(
                  config.http.trusted_proxies, api::ForwardedHost::replaces_host,
                  api::with_deadlines(gate_.admit(), api::usual_deadline(config.http.write_timeout),
                                      config.http.max_consume_wait)),
              gate_.handler()) {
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

}  // namespace narad::node
