#pragma once
// QueueOracle checks ids, headers, delays, purges and redrives in the scenario "retries". It adds
// its violations to the Oracle. It does no I/O, is owned by the World, and survives every crash.
//
// Its topics are its own. Consumers reject some messages of kRedrivenTopic, and an operator sends
// them back, so each must be acked there in the end. An operator purges kPurgedTopic, so each of
// its messages must be acked or purged.
#include <limits>
#include <map>
#include <string>

#include "internal/core/model/attributes.h"
#include "internal/testing/simtest/oracle.h"

namespace narad::simtest {

inline constexpr const char* kRedrivenTopic = "tasks";
inline constexpr const char* kRedriveSource = "tasks-dead";
inline constexpr const char* kPurgedTopic = "chores";

class QueueOracle {
 public:
  // `oracle` must outlive this.
  explicit QueueOracle(Oracle& oracle) : oracle_(oracle) {}

  // Returns a number that orders the caller's next action after all events so far.
  std::uint64_t tick() { return ++now_; }

  // Message `id` is about to be sent. Call this after Oracle::sent().
  void sent(std::uint64_t id, const Message& message);
  void accepted(std::uint64_t id) { messages_.at(id).accepted_at = tick(); }
  // A record of the log was read. Its id and headers must be those that were sent.
  void seen(const LogName& log, const StoredRecord& record);
  // The same for a delivery. `asked` is a tick() from before the request, and `latest` is the time
  // of the clock that is furthest ahead.
  void delivered(const LogName& log, const StoredRecord& record, std::uint64_t asked,
                 UnixMillis latest);
  void ack_sent(const StoredRecord& record);

  // A purge that began at tick `began` has ended, in any way.
  void purge_ended(std::uint64_t began, bool succeeded);

  // Every accepted message must have been acked, unless a purge ended after it was sent.
  void check_settled();

 private:
  static constexpr std::uint64_t kNever = std::numeric_limits<std::uint64_t>::max();
  struct Tracked {
    Message message;  // without its payload
    std::uint64_t sent_at = 0;
    std::uint64_t accepted_at = kNever;
    bool acked = false;
  };

  Oracle& oracle_;
  std::uint64_t now_ = 0;
  std::map<std::uint64_t, Tracked> messages_;
  std::map<std::uint64_t, std::uint64_t> purges_;  // that succeeded: from their start to their end
  std::uint64_t last_purge_ended_ = 0;
};

}  // namespace narad::simtest
