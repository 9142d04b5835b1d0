#pragma once
// Verifier compares the replicas of a partition for an operator, and answers the calls of other
// nodes for digests. Owned by the node; runs on its loop; keeps no state between requests. See
// docs/internals/replica-repair.md.
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "internal/replication/scrub/comparison.h"
#include "internal/replication/scrub/repairer.h"
#include "pkg/async/task_group.h"

namespace narad::scrub {

class Verifier {
 public:
  // The references must outlive the verifier.
  Verifier(Env& env, metastore::Proposer& metastore, std::string node_id, peer::Caller& caller,
           Repairer& repairer);

  // REQUIRES: `server` is not listening yet.
  void add_route(peer::Server& server);
  Task<void> stop() { return repairs_.stop(); }

  // Compares for a few seconds, from the start or from an earlier page's token. Errors: not_found,
  // invalid_argument (the token), unavailable (no leader, or the assignment keeps changing).
  Task<Result<wire::ReplicaComparison>> compare(TopicPartition id, std::string token);

 private:
  Task<Result<wire::ReplicaComparison>> compare_page(metastore::ViewPtr state, TopicPartition id,
                                                     std::string token);
  // Asks the nodes of `replicas` in parallel, and replaces their digests. A node that fails moves
  // to `page.unchecked`.
  Task<void> ask_all(DigestCall call, StepDigests& replicas, wire::ReplicaComparison& page);
  Task<Result<StepDigest>> ask_patiently(std::string node, DigestCall call);
  Task<Result<StepDigest>> ask(std::string node, DigestCall call);
  Task<Result<StepDigest>> read_digest(DigestCall call);
  // Reads a closed replica from its files, because opening it would write to them. Returns nullopt
  // if it is open, or may need a repair.
  Task<std::optional<StepDigest>> read_closed(DigestCall call, Assignment row);
  // Starts the repair too.
  Task<bool> has_damaged_consumers(TopicPartition id, Assignment row);
  void start_repair(const TopicPartition& id, Incarnation incarnation, Offset segment);
  Task<void> repair(TopicPartition id, Incarnation incarnation, Offset segment);

  Env& env_;
  metastore::Proposer& metastore_;
  const std::string self_;
  peer::Caller& caller_;
  Repairer& repairer_;
  std::set<std::pair<TopicPartition, Offset>> repairing_;  // segments
  TaskGroup repairs_;
};

}  // namespace narad::scrub
