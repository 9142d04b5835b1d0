#pragma once
// The values that the ingress WAL and the dispatcher exchange about records that have been accepted
// but not yet committed in a partition. Plain values; no I/O.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "internal/core/model/messages/message.h"

namespace narad {

// Every record that the WAL holds with a sequence in [from, end), in ascending order. A missing
// sequence belongs to a record that has been dispatched already.
struct WalRange {
  Sequence from{0};
  Sequence end{0};
  std::vector<DurableRecord> records;
};

// Describes which WAL records have not been dispatched yet. A record's home is the partition that
// its key hashes to. Records with the same home are dispatched in order, so one sequence per home
// is enough. A dispatched record never becomes pending again, so an outdated Backlog errs on the
// safe side.
struct Backlog {
  using Home = std::tuple<Incarnation, PartitionId, std::string>;  // the last is the topic
  struct Waiting {
    Sequence from{0};  // the home's records below this have been dispatched
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;  // of their keys and payloads
    bool stalled = false;     // none of them has been dispatched for a while
    bool lacks_room = false;  // because a disk of the home is nearly full
  };

  Sequence end{0};  // records at or above this sequence are not described
  std::map<Home, Waiting, std::less<>> homes;

  // Returns the backlog of the home of a message (or message view), or null if it has none.
  template <class AnyMessage>
  const Waiting* find(const AnyMessage& m) const {
    const auto it = homes.find(std::tuple(m.incarnation, m.partition, std::string_view(m.topic)));
    return it == homes.end() ? nullptr : &it->second;
  }
  // Returns true only if the WAL no longer needs the record: it was committed in its home partition
  // or a sibling, or was discarded with the leader's confirmation.
  template <class AnyMessage>
  bool dispatched(Sequence sequence, const AnyMessage& m) const {
    const Waiting* waiting = find(m);
    return sequence < (waiting == nullptr ? end : waiting->from);
  }
};

}  // namespace narad
