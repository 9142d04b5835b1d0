#pragma once
// ResponseBudget limits the memory held by responses that clients have not read yet. Like a request
// body, a response may use at most half of the remaining budget, so large responses cannot starve
// small ones. The Api's Context owns it, and it runs on the node's event loop.
#include <atomic>
#include <cstdint>
#include <memory>

#include "pkg/http/message.h"

namespace narad::api {

class ResponseBudget {
 public:
  // Responses up to this size are not counted, because the connection limit bounds their total.
  static constexpr std::uint64_t kSmallBytes = 4096;

  explicit ResponseBudget(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}

  // Returns the largest body size that charge() currently accepts.
  std::uint64_t available() const;
  // Counts the body against the budget until the response is destroyed. Returns false if it does
  // not fit.
  [[nodiscard]] bool charge(http::Response& response);
  // Returns the 503 that replaces a response that does not fit.
  static http::Response refusal();

 private:
  const std::uint64_t bytes_max_;
  // Shared with the responses, which may outlive this and may be destroyed on an I/O thread.
  const std::shared_ptr<std::atomic<std::uint64_t>> used_ =
      std::make_shared<std::atomic<std::uint64_t>>(0);
};

}  // namespace narad::api
