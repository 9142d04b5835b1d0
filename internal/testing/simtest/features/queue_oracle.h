#pragma once
// QueueOracle checks ids, headers, delays, purges, redrives and the actions on one message in the
// scenario "retries". It adds its violations to the Oracle. It does no I/O, is owned by the World,
// and survives every crash.
//
// Its topics are its own. Consumers reject some messages of kRedrivenTopic, and an operator sends
// them back, so each must be acked there in the end. An operator purges kPurgedTopic, so each of
// its messages must be acked, purged or deleted.
#include <limits>
#include <map>
#include <string>

#include <utility>
#include "internal/core/model/messages/attributes.h"
#include "internal/testing/simtest/checks/oracle.h"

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

  // Returns the number of one of the latest accepted messages of kPurgedTopic, or 0. `dice`
  // chooses.
  std::uint64_t pick(std::uint64_t dice) const;
  MessageId id_of(std::uint64_t id) const { return messages_.at(id).message.id; }
  // Call these before a request, and after it has succeeded. A message is rescheduled at most once.
  void delete_sent(std::uint64_t id) { messages_.at(id).acked = true; }
  void deleted(std::uint64_t id);
  bool may_reschedule(std::uint64_t id) {
    return !std::exchange(messages_.at(id).rescheduled, true);
  }
  void rescheduled(std::uint64_t id, UnixMillis due);
  // A node has said that the message does not exist.
  void not_found(std::uint64_t id);

  void purge_began() { ++purges_running_; }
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
    std::uint64_t deleted_at = kNever;
    bool rescheduled = false;  // or may have been
    std::uint64_t rescheduled_at = kNever;
    UnixMillis new_due{0};
  };

  Oracle& oracle_;
  std::uint64_t now_ = 0;
  std::map<std::uint64_t, Tracked> messages_;
  std::map<std::uint64_t, std::uint64_t> purges_;  // that succeeded: from their start to their end
  std::uint64_t last_purge_ended_ = 0;
  int purges_running_ = 0;
};

}  // namespace narad::simtest
