#pragma once
// Oracle: a model of the messages that clients sent, used to check the broker's guarantees. The
// workload reports each request and response, and the oracle records every broken rule in
// violations(). It does no I/O, is owned by the World, and survives every crash of the nodes.
//
// A message is identified by a number in its payload. The rest of the payload is derived from that
// number, so every byte that is read back can be checked.
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/core/model/messages/message.h"
#include "internal/core/model/operations/offset_range.h"
#include "internal/core/model/topics/topic.h"
#include "pkg/base/text.h"

namespace narad::simtest {

// A partition of one incarnation of a topic.
struct LogName {
  TopicPartition partition;
  Incarnation incarnation{0};
  friend auto operator<=>(const LogName&, const LogName&) = default;
};

class Oracle {
 public:
  // Set `late_answers` if clients may be on another node than the leases, so that responses can be
  // reordered. A delivery is then checked only against facts known before it was requested. `clock`
  // is the global simulation time, which orders events on different machines.
  explicit Oracle(bool late_answers = false, std::function<Nanos()> clock = {})
      : late_answers_(late_answers), clock_(std::move(clock)) {}

  // Returns the payload of message `id`, padded to at least `bytes` bytes.
  static std::string payload(std::uint64_t id, std::size_t bytes);
  static bool is_payload(std::string_view text, std::uint64_t id, std::size_t bytes);
  // Returns the id in a payload, or nullopt if any byte is wrong.
  static std::optional<std::uint64_t> id_of(std::string_view payload);

  // ---- produce
  // Registers a message about to be sent and returns its id. The outcome is unknown until
  // accepted() or refused().
  std::uint64_t sent(const std::string& topic, Incarnation incarnation);
  // Records the partition that the message's key maps to.
  void belongs_to(std::uint64_t id, PartitionId home) { messages_.at(id).home = home; }
  void accepted(std::uint64_t id, Nanos now);
  void refused(std::uint64_t id);
  // Returns the messages that this incarnation of a topic has accepted.
  std::vector<std::uint64_t> accepted_by(Incarnation incarnation) const;

  // ---- records read from a log, by replay or by a delivery
  void seen(const LogName& log, const StoredRecord& record);

  // ---- consume
  // `boot` identifies the owner's current boot and is unique across nodes; leases end with it. It
  // is negative if the boot that responded is unknown. The lease of length `visibility` began
  // between `asked` and `now`, on that boot's monotonic clock.
  void delivered(const LogName& log, const StoredRecord& record, int boot, Nanos asked, Nanos now,
                 Nanos visibility);
  void acked(const LogName& log, Offset offset, int boot, Nanos now);
  void nacked(const LogName& log, Offset offset);
  void extended(const LogName& log, Offset offset, Nanos now, Nanos visibility);
  // The owner of these logs crashed: acks that were not yet on disk may be lost.
  void crashed(const std::function<bool(const LogName&)>& lived_there) {
    std::erase_if(fresh_acks_, [&](const auto& item) { return lived_there(item.first); });
  }
  // Every ack of this log that the owner confirmed during its current boot is on disk.
  void acks_durable(const LogName& log);

  // ---- moves
  // A move gave the log a new owner. Its freeze was armed after `armed_after` (global time). Leases
  // do not move. Acks confirmed before that time are in the copy, unless they were only in the
  // memory of a boot other than `boot`, the previous owner's current one.
  void moved(const LogName& log, Nanos armed_after, int boot);
  // A force-promote, a reset or a quorum recovery replaced an owner, whose last changes are only in
  // its own copy. The two copies are equal below `hwm`.
  void promoted(const LogName& log, Offset hwm);
  // The operator has accepted that a promoted copy lacks these offsets below its high watermark.
  // Their messages must still return with the salvage.
  void gap_accepted(const LogName& log, OffsetRange gap) { gaps_.emplace(log, gap); }
  const std::multimap<LogName, OffsetRange>& accepted_gaps() const { return gaps_; }
  // The log was reset, and the object store has its records below `end`. Its marks of origins are
  // lost, so an ingress WAL may store one of those records once more.
  void reset_from_store(const LogName& log, Offset end) { resets_[log].insert(end); }
  bool contested(const LogName& log) const { return contested_.contains(log); }

  // ---- salvage
  // The operator salvages a copy that holds the message at `offset`. From now on, the message must
  // be delivered, whatever happened to its other copies. A salvage that compares the copy with the
  // owner of `partition` may store it again only if that owner's log can differ at this offset.
  void salvaging(std::string_view payload, std::optional<PartitionId> partition, Offset offset);
  // A salvage sends the message without a comparison, so it may be stored once more.
  void may_repeat(std::string_view payload, std::uint64_t times = 1);
  // Returns the topic and the incarnation to which the message was sent.
  std::optional<std::pair<std::string, Incarnation>> topic_of(std::string_view payload) const;

  // ---- damage
  // The message was in a copy of the log on a disk that is now lost. That excuses its loss only if
  // the log's owner is replaced.
  void lost_with_disk(const LogName& log, std::string_view payload);
  // A fault destroyed what may have been the only copy of this message.
  void destroyed(std::string_view payload);
  // Like destroyed(), and a log of the message's topic may have a hole at `offset` from now on.
  void rotted(Offset offset, std::string_view payload);
  // A read reported the offsets [from, to) as lost.
  void hole(const LogName& log, Offset from, Offset to);

  // ---- topics
  // Deletion was requested, so the topic may disappear. If it remains, all its data must remain.
  void topic_deleted(const std::string& topic, Incarnation incarnation);
  bool deleted(const LogName& log) {
    return incarnations_[{log.partition.topic, log.incarnation}].deleted;
  }
  // From now on, records of this incarnation that are older than `retention` may be removed.
  void retention(const std::string& topic, Incarnation incarnation, Nanos retention);
  // A clock was stepped forward by too little for a node to detect. In topics with a retention,
  // records may then be removed at any age.
  void clocks_unsure() { clocks_unsure_ = true; }

  // ---- fan-out; FanoutOracle checks the copies themselves
  // From now on, `child` may hold copies of the messages that were sent to `parent`.
  void linked(Incarnation parent, const Topic& child) { linked(parent, child.incarnation); }
  void linked(Incarnation from, Incarnation to) { links_.emplace(from, to); }
  // Returns true if the message was sent to another topic than `topic`, and some link exists.
  bool is_copy(const std::string& topic, std::string_view payload) const;
  // Returns true if the deletion of any incarnation of the topic was requested.
  bool ever_deleted(const std::string& topic) const;

  // ---- progress during a fault, for consumers that ack every message at once
  struct Progress {
    std::string topic;
    Nanos due_before{0};  // messages that were accepted earlier must have been delivered
    // Messages that were accepted in this period may be delivered again. Of the others, 1 % may.
    Nanos excused_from{0};
    Nanos excused_until{0};
  };
  // Returns an empty string if all of that holds.
  std::string why_no_progress(const Progress& wanted) const;

  // ---- final checks
  // Consumers receive no more messages. Every message that was accepted by now and is read back
  // later must have been delivered, whatever lag the broker reports.
  void drained();
  // Everything that `log` holds, oldest first, was just passed to seen(); `oldest` is its first
  // offset and `hwm` its end. Offsets must be dense.
  void log_read(const LogName& log, Offset oldest, Offset hwm,
                const std::vector<StoredRecord>& records);
  // Whether a message may have been rerouted to another partition, which is the only permitted
  // cause of a duplicate. topic_read() is called once all logs of an incarnation have been read:
  // they must hold every accepted message, and otherwise only once.
  enum class Reroutes : std::uint8_t {
    none,
    possible,  // the grace is short, or some node counted as dead at a time
    mirrored,  // a mirror may also have sent it again, even to its own partition
  };
  void topic_read(const std::string& topic, Incarnation incarnation, Nanos now, Reroutes reroutes);
  // These incarnations exist at the end. Every other one that accepted a message must have had its
  // deletion requested.
  void lives_left(const std::set<Incarnation>& incarnations);
  // `ids` are the messages that are on some disk. They must include every accepted message of the
  // incarnation, except those that were on a disk when it was lost.
  void found_on_disks(Incarnation incarnation, std::set<std::uint64_t> ids);

  const std::vector<std::string>& violations() const { return violations_; }
  void violation(std::string text);
  struct Counts {
    std::uint64_t sent = 0, accepted = 0, refused = 0, unknown = 0, delivered = 0, redelivered = 0,
                  acked = 0, topics_deleted = 0, read = 0, salvaged = 0;
  };
  Counts counts() const;

 private:
  enum class State : std::uint8_t { unknown, accepted, refused };
  struct Sent {
    std::string topic;
    Incarnation incarnation{0};
    State state = State::unknown;
    Nanos accepted_at{0};
    PartitionId home{0};
    bool may_be_lost = false;  // destroyed()
    bool delivered = false;
    std::uint64_t deliveries = 0;
    bool withheld = false;      // not delivered by drained()
    bool salvaged = false;      // salvaging()
    std::uint64_t repeats = 0;  // how often a salvage may have stored it again
  };
  struct Position {
    std::uint64_t id = 0;
    bool acked = false;
    bool ack_durable = false;
    int lease_boot = -1;
    Nanos lease_until{0};
    bool delivered = false;
    Nanos noted{0};     // when the delivery or ack became known, on that boot's clock
    Nanos acked_at{0};  // global time
  };
  struct IncarnationState {
    bool deleted = false;
    std::optional<Nanos> retention;
    std::set<Offset> rotted;                                   // in any of its partitions
    std::set<std::pair<std::uint64_t, std::uint64_t>> rivals;  // ids that were seen at one offset
  };
  using IncarnationKey = std::pair<std::string, Incarnation>;

  bool judges(const Position& p, int boot, Nanos asked) const {
    return boot >= 0 && p.lease_boot == boot && (!late_answers_ || asked >= p.noted);
  }

  Nanos now() const { return clock_ ? clock_() : Nanos(0); }
  bool may_lack(const LogName& log, Offset from, Offset to);
  void check_rivals(const IncarnationState& state);
  bool is_on_lost_disk(const Sent& m, std::uint64_t id) const;
  void check_duplicates(const Sent& m, std::uint64_t id, std::uint64_t times, Reroutes reroutes);

  const bool late_answers_;
  const std::function<Nanos()> clock_;
  std::uint64_t last_id_ = 0;
  std::map<std::uint64_t, Sent> messages_;
  std::map<LogName, std::map<Offset, Position>> logs_;
  std::map<LogName, std::pair<Offset, Offset>> read_;  // bounds of the last log_read()
  std::map<LogName, std::map<std::uint64_t, std::uint64_t>>
      held_;  // id -> times, of the last log_read()
  std::map<LogName, std::set<Offset>> fresh_acks_;
  std::map<IncarnationKey, IncarnationState> incarnations_;
  std::map<LogName, Offset> contested_;  // force-promoted logs, with the lowest HWM at a promotion
  std::multimap<LogName, OffsetRange> gaps_;
  std::map<LogName, std::set<Offset>> resets_;
  bool clocks_unsure_ = false;
  std::set<std::pair<Incarnation, Incarnation>> links_;  // parent and child
  std::map<LogName, std::set<std::uint64_t>> lost_;      // ids in copies on lost disks
  std::vector<std::string> violations_;
  Counts counts_;
};

}  // namespace narad::simtest
