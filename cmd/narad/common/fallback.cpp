#include "cmd/narad/common/fallback.h"

#include "cmd/narad/common/server_client.h"
#include "cmd/narad/common/session.h"
#include "pkg/base/text.h"

namespace narad::cli {

Task<Result<void>> ask_readiness(Env& env, Connection server, std::function<void(void*)> prepare) {
  server.user.clear();
  const client::ClientOptions options{.timeout = std::chrono::seconds(3)};
  NARAD_CO_TRY(const auto opened, ServerClient::open(env, server, options, prepare));
  NARAD_CO_TRY(co_await opened->client().call(client::kOk, http::Method::get, "/readyz"));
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
