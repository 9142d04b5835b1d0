#pragma once
// ConsumeCore decides what a consume request does after a poll that has found no message: it ends,
// fails, or waits and polls again. Broker::consume() is its runner. Pure.
#include <chrono>
#include <cstdint>
#include <optional>

#include "pkg/base/result.h"

namespace narad::broker {

// How a consume request ended: with messages, without any and no wait asked for, after its whole
// wait, or early because the client left or the node is stopping.
enum class ConsumeEnd : std::uint8_t { hit, no_wait, timeout, cancelled };

// How long a request is retried while a partition changes its owner.
inline constexpr std::chrono::nanoseconds kOwnerRetryTimeout = std::chrono::seconds(2);

class ConsumeCore {
 public:
  using Time = std::chrono::nanoseconds;
  struct Options {
    Time began{0};
    Time deadline{0};
    Time fetch_wait{0};            // for the object store; applies even after the deadline
    bool local_only = false;       // see ConsumeRequest
    bool outlasts_outage = false;  // likewise
  };
  struct Moment {
    Time now{0};
    bool stopping = false;  // the node
  };
  struct EmptyPoll {
    std::optional<Error> failure = {};  // of the whole poll
    std::optional<Error> outage = {};   // set if no partition was available
    std::optional<Error> store = {};    // set if the object store kept records back
    bool incomplete = false;            // some partition or owner did not answer
    bool replicated = false;            // so a failover may end the outage
  };
  struct Step {
    enum class Kind : std::uint8_t {
      end,             // see finish()
      await_metadata,  // briefly, for another owner
      await_wake_up,   // from a partition, here or on another node
    };
    Kind kind = Kind::end;
    Time until{0};           // poll again by then
    bool is_last = false;    // if no wake-up has come by then, end instead
    bool for_fetch = false;  // an empty poll is not complete yet
  };

  explicit ConsumeCore(Options options) : options_(options) {}

  Step on_paused(Moment at);
  // An error is that of the request.
  Result<Step> on_empty_poll(const EmptyPoll& poll, Moment at);
  // Shortens a wait for a wake-up that other nodes may fail to send. `registered` says whether all
  // of them know of this node's interest.
  static Step with_peers(Step step, bool registered, Time now);
  // Returns how the request ends without messages.
  Result<ConsumeEnd> finish(Time now) const;

 private:
  bool may_wait(Moment at) const;
  Step wait_for(Time most, Moment at) const;
  Result<Step> on_outage(const EmptyPoll& poll, Moment at);

  const Options options_;
  std::optional<Time> fetch_due_;     // set while records are on their way
  std::optional<Time> failover_due_;  // set while no partition is available
  std::optional<Error> store_;        // why the last poll could not read from the object store
};

}  // namespace narad::broker
