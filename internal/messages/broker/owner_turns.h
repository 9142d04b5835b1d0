#pragma once
// OwnerTurns decides when a consume of one topic asks another owner although this node has messages
// too. Pure.
//
// Local messages are cheaper, so they go first while the other owners have consumers of their own
// and keep up. Each of those is still asked now and then. One that turns out to be behind gets a
// turn for each of its partitions, like this node, until it no longer is.
//
// In a fair topic that has keys or priorities, it keeps the owners' offers for FairTurns instead.
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/topics/topic.h"
#include "internal/messages/broker/fair_turns.h"

namespace narad::broker {

class OwnerTurns {
 public:
  using Time = std::chrono::nanoseconds;  // of the monotonic clock
  using Rows = std::vector<Assignment>;
  using Usable = std::function<bool(const std::string& owner)>;

  // An owner is asked after this many turns of others, or this time, whichever comes first.
  static constexpr std::uint64_t kTurnsMax = 64;
  static constexpr Time kAskEvery = std::chrono::milliseconds(100);
  // The longest that a batch with messages waits to be filled up.
  static constexpr Time kFillWait = std::chrono::milliseconds(10);
  // A batch that is filled by rank begins no turn once its first lease is this old.
  static constexpr Time kRankedFillTime = std::chrono::milliseconds(250);
  // The longest pause within an answer. It covers one retransmission.
  static constexpr Time kAnswerPauseMax = std::chrono::milliseconds(400);
  // While a fair topic has tenants, an owner's offer is asked for again after this time.
  static constexpr Time kProbeEvery = std::chrono::milliseconds(10);

  // How long a consume waits for an owner: `first`, and then `extension` more as often as bytes
  // have arrived from it meanwhile.
  struct Wait {
    Time first{0};
    Time extension = kAnswerPauseMax;
  };

  // Returns the other owner whose turn it is, or nullopt if it is this node's.
  std::optional<std::string> take_turn(const Rows& rows, const std::string& self, Time now,
                                       const Usable& usable);
  // Returns whether the owner is worth asking for the rest of a batch, and if so notes that it is.
  bool take_fill(const std::string& owner, Time now);
  // Return how long a turn and a probe wait for the first bytes of the owner's answer.
  Time patience(const std::string& owner) const;
  Time probe_patience(const std::string& owner) const;

  // `oldest` is the commit time of the first message, if there was one.
  void on_local(std::optional<UnixMillis> oldest);
  struct Answer {
    std::optional<UnixMillis> oldest;
    bool full = false;      // it had as many messages as were asked for
    bool attended = false;  // clients of its own node consume the topic
    Time took{0};
    FairOffer offer = {};
  };
  void on_answer(const std::string& owner, const Answer& answer, Time now, UnixMillis wall);

  // Returns those of the owners whose offers are unknown or too old, and notes that they are asked.
  // `has_waited`: the consume has found nothing before, so the owners announce their messages.
  std::vector<std::string> take_probes(const std::vector<std::string>& owners,
                                       bool has_tenants_here, Time now, bool has_waited = false);
  void on_probed(const std::string& owner, const Answer& answer, Time now);
  // A lease at that owner has ended. If a key's limit may have hidden messages from its offer, the
  // next consume asks for a new one.
  void on_settled(const std::string& owner);
  bool knows_tenants(const std::vector<std::string>& owners) const;
  FairTurns::Source source_of(const std::string& owner, std::uint32_t id) const;
  FairTurns fair;

  // Where a poll of all other owners begins.
  std::size_t next_to_poll = 0;

 private:
  struct Owner {
    std::optional<Time> asked_at;
    std::uint64_t asked_at_turn = 0;
    bool behind = false;
    bool attended = false;
    Time took{0};
    Time round_trip{0};     // an estimate for answers without messages
    Time messages_took{0};  // the longest of the recent answers that had some
    FairOffer offer;
    std::optional<Time> offered_at;  // or probed, if that is later
    bool is_outdated = false;        // the offer, until that probe has been answered
  };
  void note_asked(Owner& owner, Time now) const;

  std::map<std::string, Owner> owners_;
  std::size_t slot_ = 0;  // the partition whose owner is next
  std::uint64_t turns_ = 0;
  std::optional<UnixMillis> local_oldest_;  // nullopt: the last local poll found nothing
};

}  // namespace narad::broker
