#pragma once
// What the ingress WAL and the dispatcher tell each other of records that wait for their
// partitions. Values; no I/O.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "internal/model/message.h"

namespace narad {

// All that the WAL holds of the sequences [from, end), ascending. Those left out were settled.
struct WalRange {
  Sequence from{0};
  Sequence end{0};
  std::vector<DurableRecord> records;
};

// Which records are not settled. Those of one home settle in order, so one sequence for each home
// says it all. Nothing settled becomes unsettled again: an old Backlog errs on the safe side.
struct Backlog {
  using Home = std::tuple<Incarnation, PartitionId, std::string>;  // the last is the topic
  struct Waiting {
    Sequence from{0};  // the home's records below it are settled
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;  // of their keys and payloads
    bool stalled = false;     // none of them has settled for a while
  };

  Sequence end{0};  // nothing is known of records from here on
  std::map<Home, Waiting, std::less<>> homes;

  // What waits for the home of a message (or of a view of one); null if nothing does.
  template <class AnyMessage>
  const Waiting* find(const AnyMessage& m) const {
    const auto it = homes.find(std::tuple(m.incarnation, m.partition, std::string_view(m.topic)));
    return it == homes.end() ? nullptr : &it->second;
  }
  // True is proof: committed at home or by a sibling, or discarded on the leader's word.
  template <class AnyMessage>
  bool settled(Sequence sequence, const AnyMessage& m) const {
    const Waiting* waiting = find(m);
    return sequence < (waiting == nullptr ? end : waiting->from);
  }
};

}  // namespace narad
