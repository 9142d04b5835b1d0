#pragma once
// JobSource is what a worker needs of the broker, for one topic. Each call is one attempt. Runs on
// the session's loop.
#include <string>
#include <vector>

#include "pkg/client/client.h"

namespace narad::cli::work {

class JobSource {
 public:
  virtual ~JobSource() = default;
  virtual Task<Result<client::TopicInfo>> topic() = 0;
  virtual Task<Result<std::vector<client::Received>>> consume(client::ConsumeOptions options) = 0;
  // Fails with gone if the lease has ended.
  virtual Task<Result<void>> settle(client::AckMode mode, std::string handle,
                                    client::SettleOptions options, Nanos timeout) = 0;
};

}  // namespace narad::cli::work
