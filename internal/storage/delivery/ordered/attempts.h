#pragma once
// Attempts remembers which request each lease of an ordered partition was granted to, if the client
// has named that request. A client whose response was lost can then get the same leases again,
// where its keys would otherwise wait until the leases run out. Pure.
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "internal/storage/delivery/lease_types.h"

namespace narad::delivery {

class Attempts {
 public:
  enum class Stage : std::uint8_t {
    taken,     // its consume has not returned, and may still take it back
    granted,   // in one response
    repeated,  // perhaps in two responses
  };

  // Does nothing for the attempt 0.
  void add(std::uint64_t attempt, Lease lease, Stage stage) {
    if (attempt == 0) return;
    leases_[lease.offset] = {attempt, lease, stage};
    offsets_.emplace(attempt, lease.offset);
  }
  void end(Offset offset) {
    if (const auto held = leases_.extract(offset)) offsets_.erase({held.mapped().attempt, offset});
  }
  void set_stage(Offset offset, Stage stage) {
    if (const auto held = leases_.find(offset); held != leases_.end()) held->second.stage = stage;
  }

  // Returns 0 if the lease has none.
  std::uint64_t attempt_of(Offset offset) const {
    const auto held = leases_.find(offset);
    return held == leases_.end() ? 0 : held->second.attempt;
  }
  bool is_repeated(Offset offset) const {
    const auto held = leases_.find(offset);
    return held != leases_.end() && held->second.stage == Stage::repeated;
  }
  // Returns the first `count` leases that the attempt was granted, ascending.
  std::vector<Lease> granted_to(std::uint64_t attempt, std::size_t count) const {
    std::vector<Lease> out;
    for (auto at = offsets_.lower_bound({attempt, Offset(0)});
         at != offsets_.end() && at->first == attempt && out.size() < count; ++at) {
      const Held& held = leases_.at(at->second);
      if (held.stage != Stage::taken) out.push_back(held.lease);
    }
    return out;
  }

 private:
  struct Held {
    std::uint64_t attempt = 0;
    Lease lease;
    Stage stage = Stage::taken;
  };
  std::map<Offset, Held> leases_;
  std::set<std::pair<std::uint64_t, Offset>> offsets_;
};

}  // namespace narad::delivery
