#pragma once
// InvariantChecker verifies that a core's state is consistent, both internally and with its earlier
// states. Tests and the simulation call it after each step. It sees only one replica; invariants
// between replicas are checked in sim_test.
#include <optional>
#include <string>

#include "pkg/raft/core.h"

namespace narad::raft {

class InvariantChecker {
 public:
  // Returns the violated invariant, if any. The core may take any number of inputs between calls,
  // but must be the same object: use a new checker after a restart.
  std::optional<std::string> check(const Core& core);

 private:
  std::optional<std::string> check_now(const Core& core) const;
  std::optional<std::string> check_leader(const Core& core) const;
  std::optional<std::string> check_since(const Core& core) const;

  struct Past {
    Term term;
    ReplicaId vote;
    Role role;
    ReplicaId leader;
    Index commit;
    Term commit_term;
    Index handed;
    Index applied;
    Index last;
    Term last_term;
    Index snapshot;
    Index base;
  };
  std::optional<Past> past_;
};

}  // namespace narad::raft
