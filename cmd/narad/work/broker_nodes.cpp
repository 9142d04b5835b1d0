#include "cmd/narad/work/broker_nodes.h"

#include <algorithm>

#include "pkg/base/text.h"
#include "pkg/client/server_url.h"

namespace narad::cli::work {
namespace {

std::vector<Connection> connections_of(const Session& s) {
  std::vector<Connection> all;
  const auto add = [&](std::string server, std::string ca_file) {
    const auto is_known = [&](const Connection& one) { return same_server(one.server, server); };
    if (std::ranges::none_of(all, is_known))
      all.push_back({std::move(server), s.login.user, s.login.password, std::move(ca_file)});
  };
  for (std::string_view rest = s.login.server;; rest.remove_prefix(rest.find(',') + 1)) {
    add(std::string(rest.substr(0, rest.find(','))), s.login.ca_file);
    if (rest.find(',') == rest.npos) break;
  }
  std::map<std::string, Connection> others = other_contexts(s.args);
  // The session may have begun with another context than the current one.
  if (!others.empty()) others[""] = resolve_connection(s.args);
  for (const auto& [name, other] : others) {
    if (other.server.starts_with("https:")) add(other.server, other.ca_file);
  }
  return all;
}

}  // namespace

Result<std::unique_ptr<BrokerNodes>> BrokerNodes::open(const Session& s,
                                                       const client::ClientOptions& options) {
  auto nodes = std::make_unique<BrokerNodes>(s.env, s.args.operand(0));
  for (const Connection& connection : connections_of(s)) {
    NARAD_TRY(client::parse_server_url(connection.server));
    const std::string warning = plaintext_login_warning(connection);
    if (!warning.empty() && connection.server != s.login.server) complain(s.terminal, warning);
    NARAD_TRY(auto node, ServerClient::open(s.env, connection, options));
    nodes->nodes_.push_back(std::move(node));
  }
  return nodes;
}

void BrokerNodes::leave(std::size_t node) {
  if (node == current_) current_ = (current_ + 1) % nodes_.size();
}

template <class T>
Result<T> BrokerNodes::judged(std::size_t node, Result<T> result) {
  if (!result && result.error().code() != Errc::gone && result.error().code() != Errc::conflict)
    leave(node);
  return result;
}

Task<Result<client::TopicInfo>> BrokerNodes::topic() {
  const std::size_t node = current_;
  co_return judged(node, co_await nodes_[node]->client().topic(topic_));
}

Task<Result<std::vector<client::Received>>> BrokerNodes::consume(client::ConsumeOptions options) {
  const std::size_t node = current_;
  std::uint32_t unavailable = 0;
  options.unavailable_partitions = &unavailable;
  auto messages = co_await nodes_[node]->client().consume(topic_, options);
  // Another node may reach those partitions.
  if (unavailable > 0) leave(node);
  co_return judged(node, std::move(messages));
}

Task<Result<void>> BrokerNodes::settle(client::AckMode mode, std::string handle,
                                       client::SettleOptions options, Nanos timeout) {
  const std::size_t node = current_;
  std::vector<std::string> handles{std::move(handle)};
  auto call = nodes_[node]->client().settle(topic_, mode, std::move(handles), std::move(options));
  const auto results = co_await with_timeout(env_, timeout, std::move(call));
  Result<void> outcome = ok();
  if (!results) {
    outcome = Error(Errc::unknown_outcome, cat("no response within ", format_duration(timeout)));
  } else if (!*results) {
    outcome = results->error();
  } else if (results->value().size() != 1) {
    outcome = Error(Errc::data_loss, "the server's response has no result for the receipt handle");
  } else if (results->value().front().status != 204) {
    outcome = client::error_of_result(results->value().front(), mode);
  }
  co_return judged(node, std::move(outcome));
}

}  // namespace narad::cli::work
