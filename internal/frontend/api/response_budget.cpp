#include "internal/frontend/api/response_budget.h"

#include <algorithm>
#include <utility>

namespace narad::api {
namespace {

class Charge {
 public:
  Charge(std::shared_ptr<std::atomic<std::uint64_t>> used, std::uint64_t bytes)
      : used_(std::move(used)), bytes_(bytes) {
    *used_ += bytes_;
  }
  Charge(const Charge&) = delete;
  ~Charge() { *used_ -= bytes_; }

 private:
  const std::shared_ptr<std::atomic<std::uint64_t>> used_;
  const std::uint64_t bytes_;
};

}  // namespace

std::uint64_t ResponseBudget::available() const {
  return std::max(kSmallBytes, (bytes_max_ - std::min(used_->load(), bytes_max_)) / 2);
}

bool ResponseBudget::charge(http::Response& response) {
  if (response.body.size() <= kSmallBytes || response.charge != nullptr) return true;
  if (response.body.size() > available()) return false;
  if (response.body.capacity() > available()) response.body.shrink_to_fit();
  response.charge = std::make_shared<const Charge>(used_, response.body.capacity());
  return true;
}

http::Response ResponseBudget::refusal() {
  http::Response response = http::error_response(
      503, "too many response bytes are waiting for slow clients, retry later");
  response.headers.add("Retry-After", "1");
  return response;
}

}  // namespace narad::api
