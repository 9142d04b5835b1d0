#pragma once
// Transport is the interface through which a replica sends Raft messages. It may lose, duplicate,
// delay and reorder them, but must never deliver a damaged one: the connection authenticates the
// sender and the contents.
#include <string>

#include "pkg/raft/types.h"

namespace narad::raftnode {

class Transport {
 public:
  virtual ~Transport() = default;
  // Sends to the replica on another node. Never suspends and never fails: a message that cannot be
  // sent is dropped. Called on the loop, and never from within the receiver's RaftNode::deliver().
  virtual void send(const std::string& node, raft::Message message) = 0;
};

}  // namespace narad::raftnode
