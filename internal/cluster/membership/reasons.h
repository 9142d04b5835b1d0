#pragma once
// Texts that explain why a node is not ready or not a member, for /readyz, the log and `narad
// cluster members`. Also has the pluralisation helper that other reasons use. Pure.
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/text.h"

namespace narad::cluster {

// A snapshot of this node's membership state.
struct Standing {
  enum class Phase : std::uint8_t {
    starting,       // no peer has been probed yet
    waiting,        // `detail` says for what
    bootstrapping,  // writing the initial Raft configuration
    joining,        // a join was requested; `detail` is the last response
    member,         // admitted
    removed,        // `detail` says when, and what to do
  };
  Phase phase = Phase::starting;
  std::string detail;
  std::uint64_t cluster_id = 0;
  std::string leader;  // node id; empty: none known
  bool self_leads = false;
  bool caught_up = false;
  bool bootstrap_entry = false;  // the local metastore has applied the cluster id
  bool dead = false;             // this node's own member row is marked dead
  bool is_copy = false;          // of a node that is running elsewhere
  Nanos without_leader{0};       // how long no leader has been known
  std::string heartbeat;         // why the last heartbeat failed; empty if it succeeded
  // Set only while no leader is known to this node or to the peers that it reaches.
  bool long_outage = false;
  std::vector<std::string> emptied_voters;  // see emptied_majority() in bootstrap.h
};

// Returns the membership reasons why the node is not ready; empty if there are none.
std::vector<std::string> why_not_ready(const Standing& s);

// Returns the message with which a removed node exits.
std::string removed_text(const std::string& node, RaftIndex removed_at, UnixMillis removed_ms,
                         const std::string& data_dir);

// Returns the message with which a node exits when `by` shows that a quorum recovery has replaced
// its cluster.
std::string superseded_text(const std::string& node, const std::string& by,
                            const std::string& data_dir);

}  // namespace narad::cluster
