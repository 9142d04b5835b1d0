#pragma once
// Sends this node's heartbeat to the leader every five seconds. It records when the last
// acknowledged heartbeat was sent, on the clock that includes suspended time, and the Raft index in
// the response; a move's source may commit only under a lease derived from these. While no leader
// is known, it sends to the other nodes in turn, since one of them may know the leader or know that
// this node was removed. Runs on the node's loop.
#include <functional>
#include <optional>
#include <string>

#include "internal/cluster/membership/consensus.h"
#include "internal/cluster/membership/membership_service.h"
#include "internal/cluster/membership/node_clock.h"
#include "internal/cluster/peer/peers.h"
#include "internal/core/wire/member_messages.h"
#include "pkg/async/task_group.h"

namespace narad::cluster {

struct HeartbeatOptions {
  Nanos every = std::chrono::seconds(5);
  Nanos deadline = std::chrono::seconds(4);
  // The interval after a failed heartbeat, and while safe-to-stop may be waiting for this node.
  Nanos retry = std::chrono::seconds(1);
};

class Heartbeater {
 public:
  struct Answered {
    Nanos sent_boot{0};  // Clock::boot() before it was sent
    RaftIndex index{0};
    std::uint64_t term = 0;
    UnixMillis wall{0};    // the time according to a majority of members; 0: unknown
    UnixMillis latest{0};  // TimeBounds::latest; 0: unknown
    Nanos received_boot{0};
  };
  using Info = std::function<wire::MemberInfo()>;
  using Drain = std::function<wire::DrainStatus()>;
  using Others = std::function<std::vector<std::string>()>;
  using OnRemoved = std::function<void(const wire::MemberRefusal&)>;

  // `service` is this node's own, called directly while this node is the leader. `others` returns
  // the node ids to try while no leader is known.
  Heartbeater(Env& env, Consensus& consensus, peer::Caller& caller, MembershipService& service,
              Info info, Drain drain, Others others, OnRemoved on_removed,
              HeartbeatOptions options = {});

  // Sets the source of the disk capacity in heartbeats. Until then, none is reported.
  void report_capacity(std::function<wire::MemberCapacity()> capacity) {
    capacity_ = std::move(capacity);
  }
  // From now on, heartbeats report the machine's wall time, and their responses correct `clock`.
  // `vouched` returns that time, or 0 if this node doubts it.
  void exchange_time(NodeClock& clock, std::function<UnixMillis()> vouched) {
    clock_ = &clock;
    time_ = std::move(vouched);
  }
  // Returns once that clock is confirmed, or it seems that no two clocks will agree.
  Task<void> wait_for_time();
  // Makes the next heartbeat due at once, because the member's description has changed.
  void send_soon();
  void start();
  Task<void> stop() { return tasks_.stop(); }

  const std::optional<Answered>& last() const { return last_; }
  // Returns why the last heartbeat failed; empty if it succeeded or none has been sent.
  const std::string& trouble() const { return trouble_; }
  // Returns the number of heartbeats that have failed since the last one that succeeded.
  std::uint64_t failures() const { return failures_; }
  // Returns true if the last heartbeat was refused because this replica is not in the Raft
  // configuration: its admission never committed, or another data directory was started under its
  // node id. The node must then request to join again.
  bool unknown() const { return unknown_; }
  // Returns true if a leader reported that another data directory has this node's id, and no
  // heartbeat has succeeded since.
  bool replaced() const { return replaced_; }
  // Notified after each success and each failure.
  Event& changed() { return changed_; }

 private:
  Task<void> run();
  Task<bool> beat(std::string leader);
  // Returns true if this node's hold or its rejoining has changed since the last heartbeat.
  bool stop_facts_changed() const;
  std::string next_other();
  Task<HeartbeatOutcome> ask(std::string leader, wire::HeartbeatRequest request);
  static Task<HeartbeatOutcome> ask_own(MembershipService& service, wire::HeartbeatRequest request);
  void fail(std::string why);

  Env& env_;
  Consensus& consensus_;
  peer::Caller& caller_;
  MembershipService& service_;
  const Info info_;
  const Drain drain_;
  std::function<wire::MemberCapacity()> capacity_;
  NodeClock* clock_ = nullptr;
  std::function<UnixMillis()> time_;
  const Others others_;
  const OnRemoved on_removed_;
  const HeartbeatOptions options_;
  std::optional<Answered> last_;
  wire::DrainStatus reported_;  // as sent in the last heartbeat
  std::string trouble_;
  std::uint64_t failures_ = 0;
  bool due_ = false;
  bool unknown_ = false;
  bool replaced_ = false;
  std::string hint_;  // the leader according to another node
  std::size_t asked_ = 0;
  Event changed_;
  TaskGroup tasks_;
};

}  // namespace narad::cluster
