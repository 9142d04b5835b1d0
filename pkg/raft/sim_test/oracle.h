#pragma once
// Oracle: checks Raft's safety properties across replicas, and survives their crashes. Each check
// returns a description of the violation, or nullopt. Its cost is proportional to what has changed
// since the last call.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pkg/raft/core.h"

namespace narad::raft::simtest {

// The simulated state machine: a hash of all applied entries.
std::uint64_t fold(std::uint64_t state, const Entry& e);
std::uint64_t digest(const Entry& e);

class Oracle {
 public:
  using Finding = std::optional<std::string>;

  // Checks a core after a step.
  Finding looked_at(const Core& core);
  // A replica's log holds this entry, stored or not. Checks log matching: (index, term) determines
  // the entry and the term before it.
  Finding in_log(const Entry& e, Term previous);
  // A replica, itself in term `now`, applied `e`; its state is now `state`.
  Finding applied(ReplicaId who, Term now, const Entry& e, std::uint64_t state);
  // A replica installed a snapshot.
  Finding installed(ReplicaId who, Index index, std::uint64_t state) const;
  // A proposal was reported as successful.
  Finding done(const ProposalId& id, std::uint64_t digest_proposed) const;

  // The highest index known committed anywhere.
  Index committed() const { return Index(committed_.size()); }
  std::uint64_t leaders() const { return leaders_.size(); }

 private:
  struct Committed {
    Term term;
    Term committed_in;  // an upper bound: the term of the first replica to apply it
    std::uint64_t digest;
    std::uint64_t state;
  };
  std::vector<Committed> committed_;  // [index - 1]
  std::map<Term, ReplicaId> leaders_;
  struct Logged {
    std::uint64_t digest;
    Term previous;
  };
  std::map<std::pair<Index, Term>, Logged> logged_;
  // Per leader term: how far its log has been compared with the committed entries.
  std::map<Term, Index> complete_;
};

}  // namespace narad::raft::simtest
