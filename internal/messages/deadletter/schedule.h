#pragma once
// Schedule decides when a node tries to move the exhausted messages of each of its partitions to
// the dead-letter topic, and when failures are reported. A pure state machine; it keeps nothing
// across a restart.
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "pkg/base/doubling.h"

namespace narad::deadletter {

// A partition of one incarnation of a topic that has a delivery limit.
struct Source {
  TopicPartition id;
  Incarnation incarnation{0};
  friend auto operator<=>(const Source&, const Source&) = default;
};

class Schedule {
 public:
  using Time = std::chrono::nanoseconds;  // of the monotonic clock

  // Each attempt holds about 4 MiB of records.
  static constexpr std::size_t kAttemptsMax = 4;
  static constexpr std::uint32_t kBatchRecordsMax = 1000;
  static constexpr Time kPauseMin = std::chrono::milliseconds(50);
  static constexpr Time kPauseMax = std::chrono::seconds(5);
  // A topic's failures are logged once they have lasted this long, and then at this interval.
  static constexpr Time kWarnAfter = std::chrono::seconds(10);
  static constexpr Time kWarnEvery = std::chrono::seconds(60);

  // Tracks the used partitions that `node` owns in topics with a delivery limit. A partition that
  // is new, or whose assignment or dead-letter settings have changed, gets an attempt at once. That
  // attempt opens it, which is necessary because a closed partition reports no exhausted messages.
  void follow(const metastore::State& state, const std::string& node);
  // Sets the number of exhausted messages in each partition; those that are not listed have none.
  void set_waiting(const std::map<Source, std::uint64_t>& waiting);
  // The same for one partition.
  void set_waiting(const TopicPartition& id, std::uint64_t count);

  // Returns the partitions for which an attempt must start now. Each attempt
  // must be ended with succeeded() or failed().
  std::vector<Source> start(Time now);
  // Returns how many records the attempt takes. A nearly full disk refuses large batches, so the
  // number halves with each batch that fails, and doubles with each that is moved.
  std::uint32_t batch_of(const Source& source) const;
  void note_batch(const Source& source, std::size_t records, bool moved);
  // `moved` is false if the attempt found nothing to move, for example during a freeze.
  void succeeded(const Source& source, bool moved, Time now);
  enum class Report : std::uint8_t {
    nothing,  // no message is known to be waiting
    count,    // count the failure
    warn,     // count it and log it
  };
  Report failed(const Source& source, Time now);

  bool empty() const { return entries_.empty(); }
  // Returns when start() may next return a partition, unless an attempt ends first.
  std::optional<Time> next_start() const;
  // Returns, for each tracked topic, the exhausted messages in partitions whose last attempt
  // failed.
  std::map<std::string, std::uint64_t> blocked() const;
  void check_invariants() const;

 private:
  // The metadata on which the outcome of an attempt depends.
  struct Settings {
    RaftIndex assignment{0};  // Assignment::changed_at
    std::uint32_t max_deliveries = 0;
    Incarnation target{0};
    friend bool operator==(const Settings&, const Settings&) = default;
  };
  struct Entry {
    Settings settings;
    bool unchecked = true;  // it may be closed, and may have exhausted messages all the same
    std::uint64_t waiting = 0;
    Doubling<std::uint32_t> batch{.max = kBatchRecordsMax, .last = kBatchRecordsMax};
    Time not_before{0};
    Doubling<Time> pause{.first = kPauseMin, .max = kPauseMax};  // reset by a success
    std::optional<Time> blocked_since;
  };

  bool wants_attempt(const Source& source, const Entry& entry) const;
  void set_waiting(const Source& source, Entry& entry, std::uint64_t count);
  Entry* end_attempt(const Source& source);

  std::map<Source, Entry> entries_;
  std::set<Source> active_;      // includes every entry that is unchecked or has waiting messages
  std::vector<Source> running_;  // may include partitions that are no longer tracked
  std::map<std::string, Time> warned_at_;  // by topic
};

}  // namespace narad::deadletter
