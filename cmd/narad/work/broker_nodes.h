#pragma once
// BrokerNodes sends a worker's calls to one node of the cluster, and changes to another node after
// a failure, or if its node is out of date. Runs on the session's loop.
#include <memory>
#include <string>
#include <vector>

#include "cmd/narad/common/server_client.h"
#include "cmd/narad/common/session.h"
#include "cmd/narad/work/job_source.h"

namespace narad::cli::work {

class BrokerNodes final : public JobSource {
 public:
  // Uses the servers of a comma-separated address, or else the contexts of the session's cluster.
  static Result<std::unique_ptr<BrokerNodes>> open(const Session& s,
                                                   const client::ClientOptions& options);
  BrokerNodes(Env& env, std::string topic) : env_(env), topic_(std::move(topic)) {}

  Task<Result<client::TopicInfo>> topic() override;
  Task<Result<client::TopicInfo>> settings() override;
  Task<Result<std::vector<client::Received>>> consume(client::ConsumeOptions options) override;
  Task<Result<void>> settle(client::AckMode mode, std::string handle, client::SettleOptions options,
                            Nanos timeout) override;
  Task<bool> leave_outdated_node(Ask ask) override;
  Task<Result<void>> leave_node_without_leader() override;

 private:
  struct Node {
    std::string url;
    std::unique_ptr<ServerClient> server;
    Nanos avoided_until{0};  // it has not responded
  };

  // Several calls may fail at one node, which is left only once.
  void leave(std::size_t node);
  template <class T>
  Result<T> judged(std::size_t node, Result<T> result);

  Env& env_;
  const std::string topic_;
  std::vector<Node> nodes_;
  std::size_t current_ = 0;
  std::size_t last_compared_ = 0;
};

}  // namespace narad::cli::work
