#pragma once
// Holders gives a small number to each consumer that holds leases of one partition, and counts how
// its leases end. A part of LeaseTable. Pure.
#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "internal/core/model/queues/consumer.h"

namespace narad::delivery {

using HolderNumber = std::uint16_t;  // 0: unknown

class Holders {
 public:
  using Time = std::chrono::nanoseconds;
  static constexpr std::size_t kHoldersMax = 1000;
  enum class Ending : std::uint8_t { ack, nack, expiry };

  // Returns 0 for null, and while kHoldersMax others have leases. The number is valid until the
  // next call, or while it has leases.
  HolderNumber intern(Time now, const HolderPtr& holder);
  // Like intern(), for a consume.
  HolderNumber intern_poller(Time now, const HolderPtr& holder);
  HolderPtr find(HolderNumber number) const;
  // These ignore 0.
  void add_lease(HolderNumber number);
  void remove_lease(HolderNumber number);
  void count(Time now, HolderNumber number, Ending ending);

  // Returns those that have leases or rates. `idle_ms` counts from their last consume here, and
  // is kIdleUnknown if they have only leases from an earlier owner.
  std::vector<SeenConsumer> list(Time now) const;

 private:
  using Counts = std::array<std::uint32_t, 3>;  // by Ending
  struct Entry {
    HolderPtr holder;
    std::uint64_t leases = 0;
    std::optional<Time> leased_at;
    // A rate covers the step that begins at `step_at`, and the one before it from `counted_from`.
    Time step_at{0}, counted_from{0};
    Counts older = {}, newer = {};

    void advance(Time now);
    bool is_idle() const { return leases == 0 && older == Counts() && newer == Counts(); }
  };
  HolderNumber free_number(Time now);

  std::vector<Entry> entries_;  // by number, from 1 on
  std::map<Holder, HolderNumber> numbers_;
  std::size_t holding_ = 0;  // entries with leases
  std::size_t next_to_reuse_ = 0;
};

}  // namespace narad::delivery
