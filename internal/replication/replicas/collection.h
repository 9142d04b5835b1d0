#pragma once
// Decides when an owner has collected the consumer state of the other members of the in-sync set,
// and whether its consumers wait for that. Pure. See docs/internals/replication.md.
#include <chrono>
#include <cstdint>

namespace narad::replication {

// Without the acks, the whole partition is delivered again. That is worth a wait for an election or
// for a follower's restart.
inline constexpr int kSilencesForLostState = 20;

// What an owner knows about its own consumer state when it opens a partition.
enum class Knowledge : std::uint8_t {
  none,      // an earlier owner may have served while this process was not running
  served,    // an earlier process of this node has served under this ownership
  followed,  // this process has seen the log complete, so an owner that left has flushed to it
  current,   // both
};

struct Collection {
  using Time = std::chrono::nanoseconds;

  Knowledge knowledge = Knowledge::none;
  bool is_damaged = false;  // its own state
  // The last owner began no epoch here, so it may have served without sending this node anything.
  bool missed_last_owner = false;
  // The owner has served since it opened the partition, or decide_takeover() has let it pass a
  // silent member.
  bool may_pass = false;
  // This process has just started after an orderly stop, and another member is not marked dead.
  bool awaits_restarts = false;
  Time age{0};

  bool in_epoch = false;
  Time epoch_age{0};
  bool has_all = false;      // every member's state has been merged
  bool has_working = false;  // that of every member whose calls succeed

  bool refuses_commits = false;
  bool has_leader = true;
  bool all_answer = false;   // when they were last asked for their logs
  Time all_answered_for{0};  // in total. A member that returns has had no time to offer its state.
  bool one_is_silent = false;  // it has just failed to answer for any partition
  bool is_hindered = false;    // a disk keeps a running member from offering its state
};

// Whether nothing more is to be collected, or can be. `silence` is Options::silence.
bool is_complete(const Collection& c, Collection::Time silence);
// Returns the age at which consumers are served even so. It may be Time::max().
Collection::Time wait_of_consumers(const Collection& c, Collection::Time silence);
// Whether a silent member may be neither passed nor dropped, although min_in_sync would allow it.
bool expects_silent_members(const Collection& c);
// Whether a member stays in the set although its calls fail. It has just answered the comparison of
// logs, and it alone may have the last acks.
bool keeps_failing_members(const Collection& c, Collection::Time silence);

}  // namespace narad::replication
