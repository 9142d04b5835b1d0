#pragma once
// The identity of a node, as stored in `node.json` (identity_file.h). Pure.
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/raft/configuration.h"

namespace narad::datadir {

// The content of node.json. A node is identified by its data directory, not by its address.
struct Identity {
  std::string node_id;
  std::uint64_t cluster_id = 0;  // 0: belongs to no cluster yet
  // The Raft configuration with which this node bootstrapped its cluster, or is about to (it is
  // written before the Raft store). Empty if the node joined.
  std::vector<raft::Member> bootstrap_members;
  bool joined = false;  // joined a cluster that other nodes bootstrapped
  UnixMillis created_at{0};
  std::vector<std::string> disk_ids;  // every disk that this node has ever had, oldest first
  // The additional disks that must be present at every start, until listed in storage.lost_disks.
  std::vector<std::string> expected_disk_ids;
  // The clusters that this one has replaced through `narad recover quorum`, oldest first.
  std::vector<std::uint64_t> former_clusters = {};
};

}  // namespace narad::datadir
