#pragma once
// FairTurns applies the rule of a fair topic to its sources, which are the partitions of this node
// or the owners. It decides which priority a consume gets, whether it is a spare turn, and which
// source serves it. Only the highest level counts spare turns; a lower one finds the partition for
// the terms that it is given. Pure. See docs/internals/fair.md.
#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "internal/core/model/queues/fairness.h"

namespace narad::broker {

// Makes `all` the offer of its sources and one more.
void add_offer(FairOffer& all, const FairOffer& more);

class FairTurns {
 public:
  struct Source {
    std::uint32_t id = 0;
    FairOffer offer;
    // It is another node, with consumers of its own, which give its keys their spare turns. A call
    // to it costs more than it gains, unless its claim is clearly better.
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
    std::uint32_t depth = 0;  // the leases that `terms` allow each key; 0 if they set no limit
    bool counts = false;      // towards the next spare turns

    // Returns what the source offers for the rest of the batch. One that has refused what it still
    // offers is frozen or failing.
    FairOffer offer_after(const FairOffer& before, FairOffer now, std::uint32_t leases) const;
  };

  // Returns nullopt if no source has a message that the request's terms allow. A spare turn is
  // given once, so that concurrent requests do not all take it.
  std::optional<Turn> choose(std::span<const Source> sources, const Request& request);
  // Call after each turn. A spare turn may lease nothing although its source has messages.
  void on_leased(const Turn& turn, std::uint32_t leases);
  // Call if the last leases of the latest batch have reached no consumer.
  void on_cut(std::size_t leases);

 private:
  // Makes each tenth lease a spare turn.
  struct SpareCount {
    // Returns how many leases go to the leader, if the spare turns are the last of that many. In
    // both, spare turns wait until they are at least `least`.
    std::uint32_t for_leader(std::uint32_t room, std::uint32_t least) const;
    // Returns the spare turns that are due within that many leases, and gives them only once.
    std::uint32_t take(std::uint32_t room, std::uint32_t least = 1);
    std::int64_t leases = 0;  // that no spare turn has made up for
  };
  struct Line {
    std::uint64_t last = 0;     // the spare turn in which the priority was last served
    std::uint32_t granted = 0;  // the spare turns that it has won, and has yet to use
    std::uint32_t at_end = 0;   // its leases at the end of the latest batch
    // It was seen waiting since it was last served. A limit may hide it at each spare turn.
    bool is_pending = false;
    SpareCount among_keys;
    std::uint64_t round = 0;  // how far the rotation of those turns has come
  };
  struct Served {
    std::uint64_t by_rank = 0;        // the number of a source's last turn
    std::uint32_t keys = 1;           // about how many of its keys shared those turns
    ByPriority<std::uint64_t> round;  // from which it gets its next spare turn
  };
  struct Share {
    std::uint8_t priority;
    std::uint32_t max;
  };

  std::optional<Turn> apply_rule(std::span<const Source> sources, const FairOffer& all,
                                 FairRank best, const Request& request);
  Share choose_priority(const FairOffer& all, std::uint8_t leader, const Request& request);
  void grant_spare_turn(const FairOffer& all, std::uint8_t leader);
  std::optional<Turn> leader_turn(std::span<const Source> sources, const Request& request);
  std::optional<Turn> spare_turn(std::span<const Source> sources, FairTerms terms,
                                 std::uint32_t max);

  std::map<std::uint32_t, Served> served_;
  std::uint64_t turns_ = 0;
  SpareCount among_priorities_;
  std::uint64_t spare_turns_ = 0;  // of those
  std::uint32_t in_batch_ = 0;     // the leases of the latest one that they have counted
  ByPriority<Line> lines_;
};

}  // namespace narad::broker
