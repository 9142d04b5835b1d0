#pragma once
// FairTurns decides which source of a fair topic serves a consume: which partition of this node, or
// which owner. The source with the best offer serves until another's is better. One that has been
// passed over gets one lease in ten, so that its priorities do not starve. Pure.
#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "internal/core/model/fairness.h"

namespace narad::broker {

// Whether `a` has a message, and a better claim to the next lease than `b`.
bool is_better(const FairOffer& a, const FairOffer& b);
// Makes `all` the offer of its sources and one more.
void add_offer(FairOffer& all, const FairOffer& more);

class FairTurns {
 public:
  struct Source {
    std::uint32_t id = 0;
    FairOffer offer;
    // It is another node, with consumers of its own. A call to it costs more than it gains, unless
    // its claim is clearly better.
    bool attended = false;
  };
  struct Request {
    FairTerms terms;
    std::uint32_t max = 1;   // of the whole batch
    std::uint32_t room = 1;  // that is left in it
  };
  struct Turn {
    std::uint32_t id = 0;
    FairTerms terms;
    std::uint32_t max = 1;
  };

  // Returns nullopt if no source has a message that the request's terms allow.
  std::optional<Turn> choose(std::span<const Source> sources, const Request& request) const;
  // Call with the sources from which the turn was chosen.
  void on_leased(std::span<const Source> sources, const Turn& turn, std::uint32_t leases);

 private:
  std::uint64_t passed_over(const Source& source) const;

  // The leases that other sources have granted since this one's last, while it had a message.
  std::map<std::uint32_t, std::uint64_t> passed_over_;
};

}  // namespace narad::broker
