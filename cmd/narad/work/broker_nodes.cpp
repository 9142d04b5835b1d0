#include "cmd/narad/work/broker_nodes.h"

#include <algorithm>

#include "cmd/narad/common/fallback.h"
#include "pkg/base/text.h"
#include "pkg/client/server_url.h"

namespace narad::cli::work {
namespace {

constexpr Nanos kSilentNodeAvoided = std::chrono::seconds(30);
constexpr Nanos kOtherNodeTimeout = std::chrono::seconds(2);

bool knows_later_owner(const client::TopicInfo& one, const client::TopicInfo& other) {
  return std::ranges::any_of(one.stats, [&](const client::PartitionStats& partition) {
    const std::size_t index = partition.index.value();
    return index >= other.stats.size() || partition.owner_epoch > other.stats[index].owner_epoch;
  });
}

std::vector<Connection> connections_of(const Session& s) {
  std::vector<Connection> all;
  const auto add = [&](std::string server, std::string ca_file) {
    const auto is_known = [&](const Connection& one) { return same_server(one.server, server); };
    if (std::ranges::none_of(all, is_known))
      all.push_back({std::move(server), s.login.user, s.login.password, std::move(ca_file)});
  };
  add(s.login.server, s.login.ca_file);
  // The session may have begun with another context than the current one.
  const Connection named = resolve_connection(s.args);
  for (const std::string& server : named.listed) add(server, named.ca_file);
  for (const auto& [name, other] : other_contexts(s.args)) {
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
    NARAD_TRY(auto node, ServerClient::open(s.env, connection, options));
    nodes->nodes_.push_back({connection.server, std::move(node)});
  }
  return nodes;
}

void BrokerNodes::leave(std::size_t node) {
  if (node != current_) return;
  current_ = (node + 1) % nodes_.size();
  for (std::size_t next = current_; next != node; next = (next + 1) % nodes_.size()) {
    if (env_.clock.mono() < nodes_[next].avoided_until) continue;
    current_ = next;
    break;
  }
}

template <class T>
Result<T> BrokerNodes::judged(std::size_t node, Result<T> result) {
  const bool is_silent = !result && result.error().has(client::kNoResponse);
  nodes_[node].avoided_until = is_silent ? env_.clock.mono() + kSilentNodeAvoided : Nanos(0);
  if (!result && result.error().code() != Errc::gone && result.error().code() != Errc::conflict)
    leave(node);
  return result;
}

Task<Result<client::TopicInfo>> BrokerNodes::topic() {
  const std::size_t node = current_;
  co_return judged(node, co_await nodes_[node].server->client().topic(topic_));
}

Task<Result<client::TopicInfo>> BrokerNodes::settings() {
  const std::size_t node = current_;
  co_return judged(node, co_await nodes_[node].server->client().topic_settings(topic_));
}

Task<Result<std::vector<client::Received>>> BrokerNodes::consume(client::ConsumeOptions options) {
  const std::size_t node = current_;
  std::uint32_t unavailable = 0;
  options.unavailable_partitions = &unavailable;
  auto messages = co_await nodes_[node].server->client().consume(topic_, options);
  // Another node may reach those partitions.
  if (unavailable > 0) leave(node);
  co_return judged(node, std::move(messages));
}

Task<Result<void>> BrokerNodes::settle(client::AckMode mode, std::string handle,
                                       client::SettleOptions options, Nanos timeout) {
  const std::size_t node = current_;
  std::vector<std::string> handles{std::move(handle)};
  auto call =
      nodes_[node].server->client().settle(topic_, mode, std::move(handles), std::move(options));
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

Task<bool> BrokerNodes::leave_outdated_node(Ask ask) {
  // The nodes take turns, because the one that is asked may be down or cut off too.
  std::size_t other = last_compared_;
  for (std::size_t left = nodes_.size(); left > 0; --left) {
    last_compared_ = other = (other + 1) % nodes_.size();
    if (other == current_) continue;
    auto call = nodes_[other].server->client().topic(topic_);
    const auto theirs = co_await with_timeout(env_, kOtherNodeTimeout, std::move(call));
    if (theirs && *theirs) {
      // The current node is asked last, so that a change in between does not count against it.
      const auto ours = co_await topic();
      if (!ours || knows_later_owner(theirs->value(), ours.value())) {
        current_ = other;
        co_return true;
      }
    }
    if (ask == Ask::one_other_node) break;
  }
  co_return false;
}

Task<Result<void>> BrokerNodes::leave_node_without_leader() {
  const std::size_t first = current_;
  const auto ask = [this, first](std::size_t i) {
    return ask_state(nodes_[(first + i) % nodes_.size()].server->client(), ReadyFor::requests);
  };
  const NodeChoice choice = co_await choose_node(env_, nodes_.size(), ask);
  if (choice.state_of_first != NodeState::no_leader) co_return ok();
  if (choice.state != NodeState::ready) {
    co_return Error(Errc::unavailable,
                    cat(nodes_[first].url, " has no leader, so it may be cut off from the nodes ",
                        "that have the jobs"));
  }
  current_ = (first + choice.index) % nodes_.size();
  co_return ok();
}

}  // namespace narad::cli::work
