#include "cmd/narad/common/fallback.h"

#include <string>
#include <utility>
#include <vector>

#include "cmd/narad/common/server_client.h"
#include "cmd/narad/common/session.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/json/document.h"
#include "pkg/json/text.h"

namespace narad::cli {
namespace {

constexpr Nanos kReadinessWait = std::chrono::seconds(3);
// Once a ready node is known. Without a majority, several of the others may be silent.
constexpr Nanos kBetterNodeWait = std::chrono::seconds(1);

Result<std::unique_ptr<ServerClient>> open_without_login(
    Env& env, Connection server, const std::function<void(void*)>& prepare = {}) {
  server.user.clear();
  return ServerClient::open(env, server, {.timeout = kReadinessWait}, prepare);
}

Task<NodeState> ask_state_of_server(Env& env, Connection server, ReadyFor purpose) {
  const auto opened = open_without_login(env, std::move(server));
  if (!opened) co_return NodeState::not_ready;
  co_return co_await ask_state(opened.value()->client(), purpose);
}

}  // namespace

Task<Result<void>> ask_readiness(Env& env, Connection server, std::function<void(void*)> prepare) {
  NARAD_CO_TRY(const auto opened, open_without_login(env, std::move(server), prepare));
  NARAD_CO_TRY(co_await opened->client().call(client::kOk, http::Method::get, "/readyz"));
  co_return ok();
}

Task<NodeState> ask_state(Client& client, ReadyFor purpose) {
  // A node that gives a proxy a 200 accepts produces for three more seconds, even if it must stop.
  const std::string target = purpose == ReadyFor::producing ? "/readyz?for=proxy" : "/readyz";
  auto answer = co_await client.call(client::kOk, http::Method::get, target);
  if (!answer) co_return NodeState::not_ready;
  const auto body = json::Document::parse(std::move(answer.value().body), json::kBodyDepthMax);
  const bool lacks_leader =
      body && body.value().root().is(json::Kind::object) && body.value().root().find("no_leader");
  co_return lacks_leader ? NodeState::no_leader : NodeState::ready;
}

Task<NodeChoice> choose_node(Env& env, std::size_t count,
                             std::function<Task<NodeState>(std::size_t)> ask) {
  NodeChoice best;
  for (std::size_t i = 0; i < count && best.state != NodeState::ready; ++i) {
    const Nanos wait = best.state == NodeState::not_ready ? kReadinessWait : kBetterNodeWait;
    const NodeState state =
        (co_await with_timeout(env, wait, ask(i))).value_or(NodeState::not_ready);
    if (i == 0) best.state_of_first = state;
    if (state > best.state) best = {i, state, best.state_of_first};
  }
  co_return best;
}

Task<int> fall_back_if_down(Env& env, const Arguments& args, Terminal& terminal,
                            Connection& connection, ReadyFor purpose) {
  // `server report` is about the one node that it calls.
  if (args.path().text().starts_with("narad server")) co_return 0;
  // Each with its name in the notice.
  std::vector<std::pair<std::string, Connection>> nodes{{connection.server, connection}};
  for (const std::string& server : connection.listed) {
    if (server != connection.server)
      nodes.emplace_back(server, Connection{server, "", "", connection.ca_file});
  }
  for (const auto& [name, other] : other_contexts(args)) {
    if (!args.given("ctx") && other.server.starts_with("https:"))
      nodes.emplace_back(cat("the context ", name), other);
  }
  if (nodes.size() == 1) co_return 0;
  const auto ask = [&](std::size_t i) {
    return ask_state_of_server(env, nodes[i].second, purpose);
  };
  const NodeChoice choice = co_await choose_node(env, nodes.size(), ask);
  if (choice.index == 0) co_return 0;
  const auto& [name, chosen] = nodes[choice.index];
  const bool is_ready = choice.state_of_first == NodeState::no_leader;
  complain(terminal, cat("notice: ", connection.server,
                         is_ready ? " has no leader" : " is not ready", "; using ", name));
  connection.server = chosen.server;
  connection.ca_file = chosen.ca_file;
  co_return 0;
}

}  // namespace narad::cli
