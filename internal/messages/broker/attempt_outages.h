#pragma once
// Decides how long the repeat of an attempt waits for an owner that fails. Most attempts are new
// ones, so a lasting failure must not delay each of them. Pure; all times are monotonic.
#include <chrono>
#include <map>
#include <string>

#include "pkg/env/clock.h"

namespace narad::broker {

// The failures of one topic's owners.
class AttemptOutages {
 public:
  // That is enough for an election and a failover.
  static constexpr Nanos kWait = std::chrono::seconds(5);

  void answered(const std::string& owner) { outages_.erase(owner); }
  // Forgets the nodes that own no partition any more. Nobody asks them, so they cannot answer.
  template <class Owners>
  void keep_only(const Owners& owners) {
    std::erase_if(outages_, [&](const auto& entry) { return !owners.contains(entry.first); });
  }

  // Returns the time until which repeats wait for this owner.
  Nanos failed(const std::string& owner, Nanos now) {
    std::erase_if(outages_, [&](const auto& entry) { return now >= entry.second.forgotten_at; });
    Outage& outage = outages_.try_emplace(owner, Outage{now + kWait}).first->second;
    outage.forgotten_at = now + 2 * kWait;
    return outage.waits_until;
  }

 private:
  struct Outage {
    Nanos waits_until{0};
    Nanos forgotten_at{0};
  };
  std::map<std::string, Outage> outages_;  // by owner
};

}  // namespace narad::broker
