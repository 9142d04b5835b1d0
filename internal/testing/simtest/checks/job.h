#pragma once
// What the clients of the scenario "swarm" have sent and seen, as plain data. The model shares no
// code with the product. Every time is the simulation's true time.
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace narad::simtest::swarm {

using Time = std::chrono::nanoseconds;

// The product counts in milliseconds.
inline constexpr Time kRounding = std::chrono::milliseconds(3);
// No delay or lease of this length ends during a run.
inline constexpr Time kLong = std::chrono::hours(1);
// The retention of a topic that has none.
inline constexpr Time kForever = std::chrono::years(100);
// A node uses the cluster's time once its own is two seconds off.
inline constexpr Time kAgeError = std::chrono::seconds(3);

// An instant that lies between two bounds.
struct Span {
  Time from{0}, to{0};
  Span plus(Time delay) const { return {from + delay, to + delay}; }
};

struct Place {
  std::int64_t partition = 0, offset = 0;
  friend bool operator==(const Place&, const Place&) = default;
};

// A message as its producer has sent it.
struct Content {
  std::size_t number = 0;  // unique in the run
  std::size_t bytes = 1;
  std::string id, key;
  bool tagged = false;  // a header has the number; otherwise the id ends with it
  int priority = 0;
  Time delay{0};
  bool was_resent = false;  // after an unknown outcome, so an earlier attempt may have another id
  // Returns a JSON value of that size, which depends only on the number.
  std::string payload() const;
};

struct Lease {
  std::string handle;
  bool sqs = false;
  Time since{0};
  Span ends;
  bool was_revived = false;  // by a late extend, so the broker may not know its holder
  bool behind = false;       // an earlier message of its batch and ordered topic has the same key
};

// A message in the response to a consume or a peek.
struct Sighting {
  std::size_t number = 0;
  std::string id, key, payload;
  bool tagged = false;
  Place place;
  std::string state;       // only in a peek
  std::int64_t count = 0;  // the delivery count, or 0 if the API does not tell it
  Lease lease;             // only in a consume
  bool has_holder = false, has_reason = false;  // only in a peek
};

struct Response {
  int status = 0;       // 0 if there was none
  Span span;            // from the first attempt to the last response
  int via = 0;          // the node that got the last attempt
  bool unsure = false;  // an attempt may have had an effect that the status does not tell
  std::string text;     // the start of the body
};

// A replica, and the object store, have given up the first records of a partition.
struct Removal {
  Time at{0};
  Place end;
  std::int64_t local_from = 0;  // the earlier offsets were only in the store
  // The offsets whose objects go although their stand-ins have yet to be uploaded.
  std::set<std::int64_t> unsafe_stand_ins = {};
  std::set<std::int64_t> stragglers = {};       // the earlier offsets whose stand-ins it has
  std::set<std::int64_t> local_stand_ins = {};  // those whose stand-ins were not only in the store
};

// A time at which a fault can excuse a broken promise.
struct Moment {
  enum class Of : std::uint8_t {
    change,      // a request, or the end of a lease, has changed the message's state
    lapse,       // a lease that ran out
    produce,     // the message was on its way from the producer
    copy,        // or from a parent, a source or a dead-letter topic
    consume,     // any consume of its topic
    unanswered,  // one that got no response
    overdue,     // one that took longer than the shortest lease
    late_ack,    // one that may have met the attempt to store a dead letter
    sighting,    // the response that shows the broken promise
    life         // any time since its produce
  };
  Of of;
  Span span;
  int via = -1;
};

enum class Ending : std::uint8_t {
  none,
  acked,
  removed,  // deleted or purged
  moved     // as a dead letter, or by a redrive
};

// One message in one topic.
struct Job {
  Content content;
  std::uint64_t rank = 0;  // its position in the order of its key, or 0 if it has none
  Time born{0};
  Time arrives{0};  // from then on, it must be in its topic
  Span due;
  bool due_is_delay = true;  // and not a backoff, a snooze or a reschedule
  std::int64_t failures_min = 0, failures_max = 0;
  std::optional<Lease> lease = {}, old_lease = {};
  bool rejected = false;
  Ending ending = Ending::none;
  std::optional<Place> place = {};
  Time seen_at = Time::max();   // when its place became known
  Time given_back_at{0};        // when the last confirmed nack, release or reject began
  bool has_reason = false;      // a worker has given one
  bool changed_unseen = false;  // before its place was known, so a duplicate can pass for it
  bool is_removed = false;      // its first record, from a replica
  bool is_copied = false;       // to a child
  bool is_salvaged = false;     // so it has not come through a parent
  bool may_vanish = false;      // its topic is fanout_only, or its retention is about to end
  std::vector<Moment> moments;
  std::vector<std::string> story;
  std::shared_ptr<const Job> former = {};  // if a redrive has brought it back

  // Whether its lease certainly lasts beyond that time.
  bool is_held(Time at) const { return lease && lease->ends.from - kRounding > at; }
  // Whether nothing has happened to it since it was stored, without a delay.
  bool is_untouched() const {
    return ending == Ending::none && !lease && !old_lease && due_is_delay &&
           content.delay == Time(0);
  }
  void note(Time at, const std::string& event);
};

// Returns the time in seconds, for a report.
std::string show(Time at);

}  // namespace narad::simtest::swarm
