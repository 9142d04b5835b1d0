#pragma once
// The Raft transport: sends Raft messages to other nodes and provides the route that receives them.
// Runs on one loop.
//
// A small message to a recently active peer is sent immediately as a note (a call without a
// response). Other messages go through a bounded queue per peer, in batches. Messages can be lost
// (full queue, lost connection, timeout) but never altered; Raft retransmits as needed. Each peer
// has at most one batch in flight, plus one of snapshot chunks, so that a large chunk on a slow
// link does not delay heartbeats. A slow or dead peer never delays another.
#include <functional>
#include <memory>
#include <string>

#include "internal/cluster/peer/peers.h"
#include "pkg/raft/types.h"

namespace narad::peer {

class Server;

struct RaftLaneOptions {
  // Limits per peer, applied separately to snapshot chunks and other messages. Beyond them the
  // oldest messages are dropped.
  std::size_t queue_messages_max = 4'096;
  std::size_t queue_bytes_max = 32u << 20;
  // The deadline for one batch, extended by one second per 512 KiB. It bounds the time to detect a
  // connection that died silently.
  Nanos deadline = std::chrono::seconds(2);
};

struct RaftLaneStats {
  std::uint64_t sent = 0;     // messages sent as notes or in accepted batches
  std::uint64_t batches = 0;  // batches that the peer accepted
  std::uint64_t dropped = 0;  // messages: the queue was full
  std::uint64_t lost = 0;     // messages: the call failed
  std::size_t waiting = 0;    // messages in queues now
};

class RaftLane {
 public:
  // `caller` outlives this.
  RaftLane(Env& env, Caller& caller, RaftLaneOptions options = {});
  RaftLane(const RaftLane&) = delete;
  ~RaftLane();  // REQUIRES: stop() has ended, or the node was killed

  // Queues `message` for `node`; never suspends. A snapshot chunk must already contain its data.
  void send(const std::string& node, raft::Message message);
  // Drops queued messages and cancels the batches in flight. Idempotent.
  Task<void> stop();
  RaftLaneStats stats() const;

  // Receives one incoming message. It must not suspend, and may drop the message. The message's
  // `from` has been checked against the sender's authenticated replica id.
  using Deliver = std::function<void(raft::Message message, const std::string& from_node)>;
  // Adds POST /peer/v1/raft.
  static void add_route(Server& server, Deliver deliver);

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace narad::peer
