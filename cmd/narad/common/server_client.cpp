#include "cmd/narad/common/server_client.h"

#include "pkg/client/server_url.h"
#include "pkg/env/real/tls.h"

namespace narad::cli {

Result<std::unique_ptr<ServerClient>> ServerClient::open(
    Env& env, const Connection& to, client::ClientOptions options,
    const std::function<void(void*)>& prepare) {
  NARAD_TRY(check_login_is_private(to));
  const auto url = client::parse_server_url(to.server);
  options.tls = url && url.value().tls;
  std::unique_ptr<TlsNet> tls;
  if (options.tls) {
    NARAD_TRY(const auto context, TlsContext::trust({url.value().endpoint.host, to.ca_file}));
    if (prepare) prepare(context->native());
    tls = std::make_unique<TlsNet>(env.net, env.executor, context);
  }
  return std::make_unique<ServerClient>(env, std::move(tls), to, options);
}

ServerClient::ServerClient(Env& env, std::unique_ptr<TlsNet> tls, const Connection& to,
                           const client::ClientOptions& options)
    : tls_(std::move(tls)),
      env_(tls_ ? with_net(env, *tls_) : env),
      client_(env_, to.server, to.user, to.password, options) {}

ServerClient::~ServerClient() = default;

}  // namespace narad::cli
