#pragma once
// Bounds the memory of responses that clients have not read yet. A response may take at most half
// of what is left, as a request body may, so that large ones cannot shut out small ones. Lives on
// the node's loop.
#include <cstdint>
#include <memory>

#include "pkg/http/message.h"

namespace narad::api {

class ResponseBudget {
 public:
  // Responses up to this size are not counted: the limit on connections bounds them.
  static constexpr std::uint64_t kSmallBytes = 4096;

  explicit ResponseBudget(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}

  // The largest body that charge() accepts now.
  std::uint64_t room() const;
  // Counts the body until the response is destroyed; false if there is no room for it.
  [[nodiscard]] bool charge(http::Response& response);
  // The 503 for a response that found no room.
  static http::Response refusal();

 private:
  const std::uint64_t bytes_max_;
  // Shared with the responses, which may outlive this.
  const std::shared_ptr<std::uint64_t> used_ = std::make_shared<std::uint64_t>(0);
};

}  // namespace narad::api
