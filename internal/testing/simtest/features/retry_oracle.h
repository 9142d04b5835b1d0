#pragma once
// RetryOracle checks delivery counts and dead letters in the scenario "retries". It adds its
// violations to the Oracle. It does no I/O, is owned by the World, and survives every crash.
//
// The response to a consume may be lost, so a message may have had deliveries that no client saw.
// Each such call counts as one possible delivery of every message that its topic held at the time.
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "internal/testing/simtest/checks/oracle.h"

namespace narad::simtest {

class RetryOracle {
 public:
  // `oracle` must outlive this. All topics have the same delivery limit.
  RetryOracle(Oracle& oracle, std::uint32_t max_deliveries)
      : oracle_(oracle), max_deliveries_(max_deliveries) {}

  // Returns the key of message `id`. Some keys are empty, and some are not UTF-8.
  static std::string key_of(std::uint64_t id);

  // A message is about to be sent. Call this after Oracle::sent().
  void sent(std::uint64_t id, const std::string& topic);
  // Returns the id of a consume call that is about to be made. A call that is never ended stays a
  // possible delivery. `all_seen` says that the call granted no lease that the client did not get.
  std::uint64_t consume_began(const std::string& topic);
  void consume_ended(std::uint64_t call, bool all_seen);
  // Call this before consume_ended(). `tenure` identifies the period of ownership of `log` in which
  // the call was served. It is not set if that log changed its owner during the call.
  void delivered(const LogName& log, const StoredRecord& record, std::uint32_t count,
                 std::optional<std::uint64_t> tenure);
  // The owner has confirmed a nack of that delivery, so its count is used up. A lease that the
  // broker ends does not use one up, and the last nacks may not reach an owner that is promoted.
  void failed(const LogName& log, Offset offset, std::uint32_t count, std::uint64_t tenure) {
    used_up_.emplace(log, offset, count, tenure);
  }
  // An ack is about to be sent. It counts as applied unless ack_refused() follows.
  void ack_sent(std::uint64_t id) { ++messages_.at(id).acks; }
  void ack_refused(std::uint64_t id) { --messages_.at(id).acks; }
  // A settle of the message was refused because it had been acked.
  void reported_as_acked(std::uint64_t id);

  // A node crashed, so the counts of the messages sent so far may fall.
  void crashed() { crashed_at_ = ++now_; }
  // A disk may refuse writes from now on, so any count or delay may be lost.
  void disks_fail() { disks_fail_ = true; }
  bool disks_are_sound() const { return !disks_fail_; }

  // A consumer got a dead letter from `log`. If that log is contested, the letter may be missing at
  // the end, because a salvage leaves out what a consumer has acked in a replaced copy.
  void dead_letter_delivered(const LogName& log, std::uint64_t id) {
    if (const auto at = messages_.find(id); at != messages_.end())
      at->second.consumed_from.insert(log);
  }
  // A whole log of the dead-letter topic was read back. Replaces what was read from it before.
  void dead_letters_read(const LogName& log, std::vector<StoredRecord> records) {
    dead_letters_[log] = std::move(records);
  }
  struct Totals {
    std::uint64_t dead_letters = 0;
    std::uint64_t duplicates = 0;
  };
  // Every log was read back. Each accepted message must be acked or among the dead letters.
  Totals check_read_back();

 private:
  struct Tracked {
    std::string topic;
    std::uint64_t sent_at = 0;
    std::uint64_t deliveries = 0;          // that clients saw, of all stored copies
    std::uint64_t acks = 0;                // that may have been applied
    std::set<LogName> consumed_from = {};  // logs of the dead-letter topic
  };
  struct Call {
    std::string topic;
    std::optional<std::uint64_t> ended_at;
  };

  std::uint64_t deliveries_at_most(const Tracked& message) const;
  void check_dead_letter(std::uint64_t id, const StoredRecord& record);

  Oracle& oracle_;
  const std::uint32_t max_deliveries_;
  std::uint64_t now_ = 0;  // a counter that orders the events
  std::uint64_t crashed_at_ = 0;
  bool disks_fail_ = false;
  std::map<std::uint64_t, Tracked> messages_;
  std::map<std::uint64_t, Call> unanswered_;
  std::map<LogName, std::vector<StoredRecord>> dead_letters_;
  std::set<std::tuple<LogName, Offset, std::uint32_t, std::uint64_t>> used_up_;  // see failed()
};

}  // namespace narad::simtest
