#pragma once
// InFlightLimit limits the work that one identity has in progress on this node. The identity is the
// user, or the client's address if security is off. The Api's Context owns one for consumes and one
// for produces. It runs on the node's event loop.
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "pkg/http/message.h"

namespace narad::api {

class InFlightLimit {
  using Weights = std::map<std::string, std::uint32_t, std::less<>>;  // by identity; never 0

 public:
  // `setting` is the configuration key that the refusal names; it must be a literal. A
  // `weight_max` of 0 means no limit.
  InFlightLimit(std::string_view setting, std::uint32_t weight_max)
      : setting_(setting), weight_max_(weight_max) {}

  // Counts a request against the limit for the lifetime of this object, if there is space for it.
  // `weight` is its number of messages, at least 1. A request that weighs more than the limit
  // counts as the whole limit. REQUIRES: the request went through Api::handle().
  class Permit {
   public:
    Permit(InFlightLimit& limit, const http::Request& request, std::size_t weight);
    Permit(const Permit&) = delete;
    ~Permit();
    bool granted() const { return granted_; }

   private:
    bool granted_ = true;
    std::shared_ptr<Weights> weights_;  // null if nothing was counted
    Weights::iterator entry_;
    std::uint32_t weight_ = 0;
  };

  // Returns the 429 for a request whose permit was not granted.
  http::Response refusal() const;

 private:
  const std::string_view setting_;
  const std::uint32_t weight_max_;
  // Shared with the permits, which may outlive this.
  const std::shared_ptr<Weights> weights_ = std::make_shared<Weights>();
};

}  // namespace narad::api
