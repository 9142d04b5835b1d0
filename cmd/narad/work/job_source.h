#pragma once
// JobSource is what a worker needs of the broker, for one topic. Each call is one attempt. Runs on
// the session's loop.
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/client/client.h"

namespace narad::cli::work {

class JobSource {
 public:
  enum class Ask : std::uint8_t { one_other_node, all_other_nodes };

  virtual ~JobSource() = default;
  virtual Task<Result<client::TopicInfo>> topic() = 0;
  // The topic, perhaps without its statistics. A partition that cannot be opened does not fail it.
  virtual Task<Result<client::TopicInfo>> settings() = 0;
  virtual Task<Result<std::vector<client::Received>>> consume(client::ConsumeOptions options) = 0;
  // Fails with gone if the lease has ended.
  virtual Task<Result<void>> settle(client::AckMode mode, std::string handle,
                                    client::SettleOptions options, Nanos timeout) = 0;
  // Changes to another node if that knows a later owner of a partition, and returns whether it has.
  // A node that is cut off keeps serving the partitions that it has lost, without any error.
  virtual Task<bool> leave_outdated_node(Ask ask) = 0;
  // Changes to a node that has a leader, if its own has none. Fails if it finds no such node.
  virtual Task<Result<void>> leave_node_without_leader() = 0;
};

}  // namespace narad::cli::work
