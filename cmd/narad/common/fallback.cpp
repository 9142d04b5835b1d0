#include "cmd/narad/common/fallback.h"

#include "cmd/narad/common/session.h"
#include "pkg/base/text.h"
#include "pkg/client/server_url.h"
#include "pkg/env/real/tls.h"

namespace narad::cli {

Task<Result<void>> ask_readiness(Env& env, Connection server, std::function<void(void*)> prepare) {
  NARAD_CO_TRY(const auto url, client::parse_server_url(server.server));
  client::ClientOptions options;
  options.timeout = std::chrono::seconds(3);
  options.tls = url.tls;
  std::unique_ptr<TlsNet> tls;
  if (url.tls) {
    NARAD_CO_TRY(const auto context, TlsContext::trust({url.endpoint.host, server.ca_file}));
    if (prepare) prepare(context->native());
    tls = std::make_unique<TlsNet>(env.net, env.executor, context);
  }
  Env secured = tls ? with_net(env, *tls) : env;
  Client client(secured, server.server, "", "", options);
  NARAD_CO_TRY(co_await client.call(client::kOk, http::Method::get, "/readyz"));
  co_return ok();
}

Task<int> fall_back_if_down(Env& env, const Arguments& args, Terminal& terminal,
                            Connection& connection) {
  // `server report` is about the one node that it calls.
  if (args.given("ctx") || args.path().text().starts_with("narad server")) co_return 0;
  const std::map<std::string, Connection> others = other_contexts(args);
  if (others.empty() || co_await ask_readiness(env, connection, {})) co_return 0;
  for (const auto& [name, other] : others) {
    if (!other.server.starts_with("https:") || !co_await ask_readiness(env, other, {})) continue;
    complain(terminal,
             cat("notice: ", connection.server, " is not ready; using the context ", name));
    connection.server = other.server;
    connection.ca_file = other.ca_file;
    break;
  }
  co_return 0;
}

}  // namespace narad::cli
