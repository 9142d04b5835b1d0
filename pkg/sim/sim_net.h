#pragma once
// SimNet is the simulated network. It provides TCP-like byte streams with latency, arbitrary
// chunking and back-pressure, and it injects partitions, resets and peers that vanish without
// notice. It runs on the Sim's thread. It must outlive the Machines, and the Sim must outlive it.
//
// As with TCP, bytes arrive in order and without gaps until the stream is reset. Bytes written
// before close() arrive, followed by end of file, unless a reset comes first. There is no ordering
// between streams.
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "pkg/env/net.h"
#include "pkg/sim/sim.h"
#include "pkg/sim/sim_env.h"

namespace narad::sim {

// The properties of the link from one node to another.
struct Link {
  Nanos latency_min = std::chrono::microseconds(100);
  Nanos latency_spread = std::chrono::milliseconds(2);
  Ppm slow = 0;  // such a chunk takes up to slow_max longer (and so does what follows it)
  Nanos slow_max = std::chrono::milliseconds(300);
  Ppm reset = 0;                       // per chunk: both ends are reset instead
  std::uint64_t bytes_per_second = 0;  // 0: no limit
};

struct NetFaults {
  Ppm connect_refused = 0;
  Ppm connect_hang = 0;              // the SYN is lost; the connect retries or times out
  Ppm split_read = 250'000;          // a read returns fewer bytes than are available
  Ppm partial_write = 100'000;       // a write accepts fewer bytes than would fit
  Ppm reset_drops_unread = 500'000;  // a reset discards bytes that the receiver has not read
  Ppm rst_on_crash = 500'000;        // after a power cut the peer gets a reset; otherwise nothing
  Ppm crash_loses_tail = 500'000;    // the last bytes that a crashed machine wrote never arrive
  Nanos give_up = std::chrono::seconds(15);  // timeout for unacknowledged bytes and for connects
  std::size_t window_bytes = 64 * 1024;      // written but not yet read by the peer
  std::size_t backlog = 128;                 // connections not yet accepted
  // A chunk that contains `late_text` takes `late_by` longer, as if it had to be sent again. That
  // holds up the rest of its stream, but no other connection.
  std::string late_text;
  Nanos late_by{0};
};

class SimNet {
 public:
  explicit SimNet(Sim& sim);
  SimNet(const SimNet&) = delete;
  ~SimNet();

  NetFaults faults;
  Link link;  // the default for pairs without set_link()
  void set_link(NodeId from, NodeId to, const Link& link) { links_[{from, to}] = link; }
  void clear_links() { links_.clear(); }

  // Blocks one direction: bytes from `from` to `to` are held until unblock() or the sender's
  // timeout.
  void block(NodeId from, NodeId to);
  void unblock(NodeId from, NodeId to);
  bool blocked(NodeId from, NodeId to) const { return blocked_.contains({from, to}); }
  // Blocks both ways between `side` and every other node.
  void partition(const std::set<NodeId>& side);
  // Loses the attempts of `from` to connect to `to`, as a firewall does that lets replies pass.
  void block_connects(NodeId from, NodeId to) { no_connects_.emplace(from, to); }
  // Holds each chunk from `from` to `to` that is larger than `bytes`, and all that follows it on
  // its stream, as a path does that drops large packets.
  void limit_chunks(NodeId from, NodeId to, std::size_t bytes) {
    chunk_limits_[{from, to}] = bytes;
  }
  // Ends both of those for all nodes.
  void lift_filters();
  // Removes all blocks and filters. Link settings are unchanged.
  void heal();
  // Immediately resets every connection between the two nodes.
  void reset_connections(NodeId a, NodeId b);

  struct Stats {
    std::uint64_t connections = 0, refused = 0, timed_out = 0, resets = 0;
    std::uint64_t chunks = 0, bytes = 0, held = 0, lost_tails = 0, full_windows = 0;
  };
  Stats stats;
  std::size_t open_connections() const;
  std::vector<NodeId> nodes() const;

  // ---- for Machine ----------------------------------------------------------------------------
  // Registers a node under `host` (a name or an IP literal) and returns its Net implementation.
  std::unique_ptr<Net> add_node(NodeId node, const std::string& host, const Power& power);
  void remove_node(NodeId node);
  // Marks the machine's kernel as running, so that connects to a closed port are refused and not
  // lost.
  void machine_up(NodeId node);
  // Destroys every handler of a dead process. Call it while the node's io_context still exists.
  // After a power cut the machine sends nothing more; otherwise its kernel closes all connections.
  void drop_node(NodeId node, bool power_cut);

 private:
  friend class SimStream;
  friend class SimListener;
  friend class SimStack;
  struct End;
  struct Connection;
  struct Acceptor;
  struct Connecting;
  struct Segment;
  using ConnectionPtr = std::shared_ptr<Connection>;
  struct Host {
    std::string name;
    const Power* power = nullptr;
    bool machine_up = false;
    std::uint16_t next_port = 32'768;
  };

  const Link& link_of(NodeId from, NodeId to) const;
  Nanos latency(NodeId from, NodeId to);
  NodeId find_host(NodeId asker, const std::string& name) const;
  bool process_up(NodeId node) const;

  void send(const ConnectionPtr& c, int from, Segment segment);
  void fly(const ConnectionPtr& c, int from, Segment segment);
  void arrive(const ConnectionPtr& c, int from, Segment segment);
  void release_held(NodeId from, NodeId to);
  void pump_read(const ConnectionPtr& c, int side);
  void pump_write(const ConnectionPtr& c, int side);
  bool has_room(const End& end);
  std::size_t send_some(const ConnectionPtr& c, int side, const ConstBuffers& from);
  void credit(const ConnectionPtr& c, int reader, std::size_t bytes);
  void reset(const ConnectionPtr& c, int side, boost::system::error_code why);
  void close_end(const ConnectionPtr& c, int side);
  void watch_unacknowledged(const ConnectionPtr& c, int from);

  void start_connect(NodeId node, const Endpoint& to, StreamHandler handler);
  void try_connect(std::uint64_t id);
  void syn(std::uint64_t id);
  void retry_connect(std::uint64_t id);
  void syn_ack(std::uint64_t id);
  void end_connect(std::uint64_t id, boost::system::error_code why);

  Sim& sim_;
  Rng rng_;
  std::map<NodeId, Host> hosts_;
  std::map<std::pair<NodeId, NodeId>, Link> links_;
  std::map<std::pair<NodeId, NodeId>, Nanos> blocked_;  // since when
  std::set<std::pair<NodeId, NodeId>> no_connects_;
  std::map<std::pair<NodeId, NodeId>, std::size_t> chunk_limits_;
  std::map<std::pair<NodeId, std::uint16_t>, std::shared_ptr<Acceptor>> listeners_;
  std::map<std::uint64_t, Connecting> connecting_;
  std::uint64_t last_connecting_ = 0;
  std::vector<std::weak_ptr<Connection>> connections_;
  std::size_t prune_at_ = 64;
};

}  // namespace narad::sim
