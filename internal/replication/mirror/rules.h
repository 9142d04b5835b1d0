#pragma once
// The decisions of a mirror and of its source: which nodes get a write, which records may be
// dropped, and when a mirror dispatches records itself. No I/O.
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/messages/ingress/claim.h"
#include "internal/messages/ingress/wal_format.h"

namespace narad::mirror {

// Returns whether the claim proves that the record of its origin is dispatched.
bool is_dispatched(const ingress::Claim& claim, Sequence sequence,
                   const ingress::MessageView& message);

// A summary of the records in one file.
class Contents {
 public:
  void add(const ingress::Frame& frame);
  void add(const Contents& other);
  std::uint64_t records() const { return records_; }
  Sequence highest() const { return highest_; }

  enum class Verdict : std::uint8_t {
    keep,
    drop,     // every record is dispatched
    compact,  // most are, and the rest wait for a stalled partition
  };
  Verdict judge(const ingress::Claim& claim) const;
  // Returns a summary that judges only the records of that topic.
  Contents only(std::string_view topic, Incarnation incarnation) const;

 private:
  struct Share {
    Sequence highest{0};
    std::uint64_t bytes = 0;
  };
  std::uint64_t records_ = 0;
  Sequence highest_{0};
  std::map<Backlog::Home, Share, std::less<>> homes_;
};

// Tells when some record of an origin has had no claim for kUnclaimedMax.
class ClaimWatch {
 public:
  static constexpr std::chrono::nanoseconds kUnclaimedMax = std::chrono::seconds(3);
  explicit ClaimWatch(std::chrono::nanoseconds now) : since_(now) {}
  // Reports the source's answer, which is the default claim if there was none. Returns whether the
  // mirror must dispatch its records. `highest` is the highest sequence that it holds.
  bool abandoned(const ingress::Claim& answer, Sequence highest, std::chrono::nanoseconds now);
  // The source is known to dispatch nothing, so there is no reason to wait for it.
  void give_up() { since_ -= kUnclaimedMax; }

 private:
  // A claim counts only if it covers this record, the newest at the last claim that counted. Newer
  // records may still be on their way to the source's own disk.
  Sequence awaited_{0};
  std::chrono::nanoseconds since_;
};

// Finds out when this node has dispatched every record that it held at an event after which it may
// have had the only copy (metastore/rules/wal_copies.h).
class Outliving {
 public:
  struct Held {
    Sequence checkpoint{0};  // of this node's WAL
    Sequence end{0};
    // Its mirror has no file outside these numbers.
    std::uint64_t first_file = 1;
    std::uint64_t last_file = 0;
  };
  // `event` is the entry of the latest event. Returns that of the latest one that is outlived.
  RaftIndex outlived(RaftIndex event, const Held& held);

 private:
  RaftIndex outlived_{0};
  RaftIndex awaited_{0};
  Held then_;  // when `awaited_` was first seen
};

// Remembers the sources of which this mirror has lost a record to damage, until they have
// dispatched it themselves.
class DamageWatch {
 public:
  void on_damage(const std::string& source) { ends_[source].reset(); }
  void on_claim(const std::string& source, const ingress::Claim& claim);
  std::vector<std::string> sources() const;

 private:
  // The end of the first claim after the damage was found. The lost records are below it.
  std::map<std::string, std::optional<Sequence>> ends_;
};

// Limits the bytes that a source has sent and no mirror has confirmed to what its links carry in
// about a second.
class SendWindow {
 public:
  std::uint64_t bytes() const { return bytes_; }
  // A write has ended. `queued` bytes were unconfirmed when it began, including its own, and it
  // was on its way for `transit`. The time of the mirror's sync does not count.
  void adapt(std::uint64_t queued, std::chrono::nanoseconds transit);

 private:
  std::uint64_t bytes_ = 1u << 20;
};

struct Candidate {
  std::string node;
  bool unfit = false;                                   // marked dead, draining, or about to stop
  std::optional<std::chrono::nanoseconds> failed_at{};  // it was slow or failed recently
  std::string zone{};
};
// Returns the nodes in the order in which to try them, each once and without `self`. Those without
// trouble come first. Among them, each is from the zone that has had the fewest copies so far, and
// they begin after `self`, so that each node of a cluster mirrors another.
std::vector<std::string> order_mirrors(std::vector<Candidate> members, const std::string& self);

}  // namespace narad::mirror
