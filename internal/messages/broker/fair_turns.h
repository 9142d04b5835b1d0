#pragma once
// FairTurns decides which source of a fair topic serves a consume: which partition of this node, or
// which owner. The source with the best offer serves until another's is better. Every tenth lease
// goes to the oldest message of each source in turn, so that no priority starves. Only the highest
// level that has a choice counts those. A source that cannot take that turn gets it with its next
// turn by rank. Pure.
#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "internal/core/model/queues/fairness.h"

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
    bool counts = false;      // towards the next turn of the oldest
    std::uint32_t depth = 0;  // the leases that `terms` allow each key; 0 if they set no limit
    bool is_late = false;     // it is a turn of the oldest that the source has missed
  };

  // Returns nullopt if no source has a message that the request's terms allow. A turn of the oldest
  // is given once, so that concurrent requests do not all take it.
  std::optional<Turn> choose(std::span<const Source> sources, const Request& request);
  // Call after each turn. A turn of the oldest may lease nothing although its source has messages.
  void on_leased(const Turn& turn, std::uint32_t leases);

 private:
  struct Served {
    std::uint64_t by_rank = 0;  // the numbers of a source's last turns
    std::uint64_t by_age = 0;
    std::uint32_t keys = 1;  // about how many of its keys shared those turns
    bool missed_by_age = false;
  };
  Served served(const Source& source) const;

  std::map<std::uint32_t, Served> served_;
  std::uint64_t turns_ = 0;
  std::uint64_t ranked_leases_ = 0;  // that no turn of the oldest has made up for
};

}  // namespace narad::broker
