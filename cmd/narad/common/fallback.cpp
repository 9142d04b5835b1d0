#include "cmd/narad/common/fallback.h"

#include <string>
#include <utility>
#include <vector>

#include "cmd/narad/common/server_client.h"
#include "cmd/narad/common/session.h"
#include "pkg/base/text.h"

namespace narad::cli {

Task<Result<void>> ask_readiness(Env& env, Connection server, std::function<void(void*)> prepare,
                                 ReadyFor purpose) {
  server.user.clear();
  const client::ClientOptions options{.timeout = std::chrono::seconds(3)};
  NARAD_CO_TRY(const auto opened, ServerClient::open(env, server, options, prepare));
  // A node that gives a proxy a 200 accepts produces for three more seconds, even if it must stop.
  const std::string target = purpose == ReadyFor::producing ? "/readyz?for=proxy" : "/readyz";
  NARAD_CO_TRY(co_await opened->client().call(client::kOk, http::Method::get, target));
  co_return ok();
}

Task<int> fall_back_if_down(Env& env, const Arguments& args, Terminal& terminal,
                            Connection& connection, ReadyFor purpose) {
  // `server report` is about the one node that it calls.
  if (args.path().text().starts_with("narad server")) co_return 0;
  std::vector<std::pair<std::string, Connection>> others;  // each with its name in the notice
  for (const std::string& server : connection.listed) {
    if (server != connection.server)
      others.emplace_back(server, Connection{server, "", "", connection.ca_file});
  }
  for (const auto& [name, other] : other_contexts(args)) {
    if (!args.given("ctx") && other.server.starts_with("https:"))
      others.emplace_back(cat("the context ", name), other);
  }
  if (others.empty() || co_await ask_readiness(env, connection, {}, purpose)) co_return 0;
  for (const auto& [name, other] : others) {
    if (!co_await ask_readiness(env, other, {}, purpose)) continue;
    complain(terminal, cat("notice: ", connection.server, " is not ready; using ", name));
    connection.server = other.server;
    connection.ca_file = other.ca_file;
    break;
  }
  co_return 0;
}

}  // namespace narad::cli
