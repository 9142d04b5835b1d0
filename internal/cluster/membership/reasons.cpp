#include "internal/cluster/membership/reasons.h"

#include "pkg/base/words.h"

namespace narad::cluster {
namespace {

// Adds the way out of a lost quorum to `reasons`, once an outage no longer looks like a brief one.
std::vector<std::string> with_recovery_advice(std::vector<std::string> reasons, const Standing& s) {
  if (s.emptied_voters.empty() && !s.long_outage) return reasons;
  const std::string emptied = joined(s.emptied_voters);
  reasons.push_back(cat(
      "quorum: ",
      emptied.empty() ? "" : cat("too many members run without their metadata (", emptied, "). "),
      "The cluster resumes by itself, and loses nothing, when a majority of its voters is back "
      "with "
      "their disks. Only if those disks are permanently lost, use narad recover quorum on a "
      "surviving node; it can lose metadata changes"));
  return reasons;
}

}  // namespace

std::vector<std::string> why_not_ready(const Standing& s) {
  using Phase = Standing::Phase;
  std::vector<std::string> out;
  const std::string which = s.cluster_id == 0 ? "" : cat(" ", to_hex16(s.cluster_id));
  switch (s.phase) {
    case Phase::starting:
      return {"membership: contacting the configured peers"};
    case Phase::waiting:
      return {cat("membership: ", s.detail)};
    case Phase::bootstrapping:
      return {"membership: bootstrapping a new cluster"};
    case Phase::joining:
      return with_recovery_advice({cat("membership: joining cluster", which,
                                       s.detail.empty() ? "" : cat("; last response: ", s.detail))},
                                  s);
    case Phase::removed:
      return {cat("membership: ", s.detail)};
    case Phase::member:
      break;
  }
  if (s.leader.empty() && s.is_copy) {
    return {
        "membership: this node is a copy of one that is running, so it calls only the addresses in "
        "cluster.peers: "
        "to rehearse a restore, start copies of a majority of the voters, and list them there"};
  }
  if (s.leader.empty()) {
    out.push_back(
        cat("cluster", which, " has had no leader for ",
            format_duration(std::chrono::duration_cast<std::chrono::seconds>(s.without_leader)),
            ": a majority of its voters must be up and reach each other"));
  } else if (!s.caught_up) {
    out.push_back(cat("catching up with the metadata of leader ", s.leader));
  } else if (!s.bootstrap_entry) {
    out.push_back("the cluster's bootstrap entry has not been applied on this node yet");
  }
  if (!s.heartbeat.empty() && !s.leader.empty()) out.push_back(cat("heartbeat: ", s.heartbeat));
  if (s.dead && s.caught_up) {
    out.push_back("this node is marked dead until the leader acknowledges its next heartbeat");
  }
  return with_recovery_advice(std::move(out), s);
}

std::string removed_text(const std::string& node, RaftIndex removed_at, UnixMillis removed_ms,
                         const std::string& data_dir) {
  return cat("node ", node, " was removed from its cluster",
             removed_ms.value() > 0 ? cat(" at ", format_rfc3339(removed_ms)) : "", " (entry ",
             removed_at, "). Its node id cannot be reused. To use this machine again, move ",
             data_dir.empty() ? std::string("its data directory") : data_dir,
             " away and start with an empty one under a new node id");
}

std::string superseded_text(const std::string& node, const std::string& by,
                            const std::string& data_dir) {
  return cat("node ", node, " is a former member: according to ", by,
             ", narad recover quorum has continued its cluster without it. It has stopped and "
             "deleted nothing. To rejoin with its partitions and its ingress WAL, move ",
             data_dir, "/metastore out of the data directory and start the node again");
}

}  // namespace narad::cluster
