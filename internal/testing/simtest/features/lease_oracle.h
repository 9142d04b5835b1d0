#pragma once
// LeaseOracle checks, from what workers saw, that a lease outlasts its owner and that no lease
// exists without a worker. All times are true times. Pure.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "internal/core/model/queues/receipt.h"
#include "pkg/base/text.h"

namespace narad::simtest {

class LeaseOracle {
 public:
  // The length of every lease and extension. No delay is longer.
  static constexpr std::chrono::milliseconds kLength = std::chrono::seconds(15);
  // Without a fault, an ordinary lease or its extension is on all copies after this time.
  static constexpr Nanos kStoredWithin = std::chrono::seconds(2);
  // A resumed lease may get this long, however little it had left.
  static constexpr Nanos kResumedMin = std::chrono::seconds(5);
  // Two seconds for a revocation, and two for the workers to ask again.
  static constexpr Nanos kReadyWithin = std::chrono::seconds(4);
  // How often a lasting outage must be reported.
  static constexpr Nanos kTick = std::chrono::milliseconds(100);

  static const char* topic_of(bool ordered) { return ordered ? "steps" : "jobs"; }
  struct Log {
    bool ordered = false;
    PartitionId partition{0};
    friend auto operator<=>(const Log&, const Log&) = default;
  };
  using Place = std::pair<Log, Offset>;
  struct Call {
    Nanos asked{0}, answered{0};
  };
  struct Received {
    std::size_t message = 0;
    Place place;
    std::uint32_t deliveries = 1, uncounted = 0;
  };
  enum class Reply : std::uint8_t { done, gone, unknown };

  // Returns the number of a message that is about to be sent.
  std::size_t sending(Log log, std::string key, Nanos now, Nanos delay);
  // The message was accepted, and is in its partition by now.
  void committed(std::size_t message, Nanos now);
  // Returns the number of the batch's first lease. The others follow it.
  std::size_t received(const std::vector<Received>& batch, Call call);
  // Call the first of each pair before a request, and the second if it returns.
  void settling(std::size_t lease, SettleMode mode, Nanos now);
  void settled(std::size_t lease, SettleMode mode, Reply reply, Call call);
  // Without a delay, the message is deleted. REQUIRES: no message is changed twice.
  void changing(std::size_t message, std::optional<Nanos> delay, Nanos now);
  void changed(std::size_t message, Place place, Call call);  // only after a success

  // A planned change is under way, or the cluster has not yet recovered from a fault.
  void outage(Nanos now, bool faulty);
  // Because of a fault, the log's owner has lost its memory, or is being replaced.
  // An owner that has `only_stalled` goes on sending its leases until it is replaced.
  void owner_lost(Log log, Nanos now, bool only_stalled = false);
  // A node has ended without finishing its revocations. Its last calls are served by `until`.
  void forwarder_lost(Nanos until) { forwarder_lost_at_ = until; }
  // A serving node's time is wrong by this much.
  void clock_error(Nanos error);
  Nanos calm_since() const { return outages_.empty() ? Nanos(0) : outages_.back().to; }

  // Checks that no message waits without a reason. Returns whether all were acked or deleted.
  bool check_progress(Nanos now);

  void fail(Nanos now, const std::string& why);
  const std::string& violation() const { return violation_; }  // the first one

 private:
  struct Span {
    Nanos from{0}, to{0};
    bool faulty = false;
  };
  struct Lease {
    Received what;
    bool behind = false;      // another message of its ordered key is before it in its batch
    std::vector<Call> terms;  // the consume and each confirmed extension
    Nanos renewed_at{0};      // the last of those, or of the attempts to extend
    int endings = 0;          // attempts to end it
    SettleMode ending = SettleMode::nack;  // an expiry counts like a nack
    std::optional<Call> ended = {};        // the worker knows that it is over
    bool confirmed = false;                // that `ending` has ended it
    std::optional<Nanos> failing_since = {};
  };
  struct Tracked {
    Log log;
    std::string key;
    Nanos sent_at{0}, delay{0};
    std::optional<Nanos> committed_at = {};
    std::vector<std::size_t> leases = {};  // of all its copies
    bool ack_sent = false;
    std::optional<Nanos> change_sent_at = {}, new_delay = {};
    std::optional<std::pair<Place, Call>> change = {};

    bool delete_sent() const { return change_sent_at && !new_delay; }
    bool may_be_settled() const { return ack_sent || delete_sent(); }
  };

  static std::string describe(const Received& what);
  static std::string describe(const Lease& lease);
  bool lost_since(Log log, Nanos since) const;
  bool may_miss(Log log, Call fact, Nanos asked) const;
  bool is_live(const Lease& lease, Call call) const;
  Nanos latest_end(Nanos from, Nanos length) const;
  Nanos busy_until(const Tracked& message) const;
  std::string why_not_free(const Received& what, Call call) const;
  std::string why_not_its_turn(const std::vector<Received>& batch, std::size_t index,
                               Call call) const;
  std::string why_miscounted(const Received& what) const;

  std::vector<Tracked> messages_;
  std::map<std::string, std::vector<std::size_t>> keys_;  // the messages of the ordered topic
  std::vector<Lease> leases_;
  std::vector<Span> outages_;
  std::map<Log, std::map<Nanos, Nanos>> losses_;  // from a fault's start to its last owner_lost()
  std::optional<Nanos> forwarder_lost_at_;
  Nanos clock_slack_ = std::chrono::milliseconds(20);  // stored times are rounded
  std::string violation_;
};

}  // namespace narad::simtest
