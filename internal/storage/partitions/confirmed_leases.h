#pragma once
// ConfirmedLeases remembers the last version of each replica's journal of leases that this process
// has reported as durable. A file that was cut between two entries looks intact, but is below it.
// Pure.
#include <algorithm>
#include <map>

#include "internal/core/model/names.h"
#include "internal/storage/delivery/journal/lease_format.h"

namespace narad::storage {

class ConfirmedLeases {
 public:
  // Names a log. A reset begins a new one.
  using Log = std::pair<Incarnation, RaftIndex>;

  void note(const TopicPartition& id, Log log, delivery::LeaseVersion version) {
    if (version.sequence != 0) known_[id] = {log, std::max(version, of(id, log))};
  }
  // Returns the lowest version if there was none for that log.
  delivery::LeaseVersion of(const TopicPartition& id, Log log) const {
    const auto found = known_.find(id);
    return found != known_.end() && found->second.first == log ? found->second.second
                                                               : delivery::LeaseVersion();
  }
  template <class Predicate>
  void forget_if(Predicate is_gone) {
    std::erase_if(known_, is_gone);
  }

 private:
  std::map<TopicPartition, std::pair<Log, delivery::LeaseVersion>> known_;
};

}  // namespace narad::storage
