#pragma once
// UpgradeWait holds up the start of a member whose stored feature level is not served, until the
// members have raised it. It asks them for their releases twice a second, and does what
// upgrade_rules.h decides. Runs on the node's loop. It stores nothing, so after a crash the node
// waits again, unless it has the raise.
#include <string>
#include <vector>

#include "internal/cluster/membership/membership.h"
#include "internal/cluster/membership/upgrade_rules.h"
#include "internal/cluster/peer/ask_all.h"

namespace narad::cluster {

class UpgradeWait {
 public:
  // The references outlive stop(). `without` names the members that will not return.
  UpgradeWait(Env& env, Membership& membership, Consensus& consensus, peer::Caller& caller,
              wire::MemberInfo self, std::vector<std::string> without);

  // Adds the routes with which a waiting node reports its identity and its release.
  void add_routes(peer::Server& server);
  // Returns once this node has applied the raise. Errors: those of next_upgrade_step(), and
  // `cancelled` after abandon().
  Task<Result<>> run();
  void abandon() { is_abandoned_ = true; }
  Task<void> stop() { return asking_.stop(); }

  // While this is false, the node must neither send nor deliver Raft messages. It never falls.
  bool may_run_raft() const { return may_run_raft_; }
  const std::string& waits_for() const { return waits_for_; }

 private:
  Task<ReleaseReports> ask_members();
  Task<void> take(UpgradeStep step, RaftIndex members);

  Env& env_;
  Membership& membership_;
  Consensus& consensus_;
  const wire::MemberInfo self_;
  const std::vector<std::string> without_;
  bool may_run_raft_ = false;
  bool is_abandoned_ = false;
  std::string waits_for_ = "asking the members for their releases";
  peer::AskAll<ReleaseReport> asking_;
};

}  // namespace narad::cluster
