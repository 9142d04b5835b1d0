#pragma once
// The basic types of peer connections: lanes, and the identities of the two ends.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/raft/configuration.h"

namespace narad::peer {

using raft::ReplicaId;

// A class of traffic. Each lane has its own connections between a pair of nodes, so that control
// traffic never queues behind data. The values are part of the wire format.
enum class Lane : std::uint8_t {
  raft = 0,
  control = 1,
  data = 2,
  bulk = 3,
  quick = 4,
  pulse = 5,
  replica = 6,
  probe = 7,
  // These two carry no calls, but another connection. See Route.
  relay = 8,
  offer = 9
};
inline constexpr std::size_t kLanes = 8;  // that carry calls
inline constexpr Lane kLastLane = Lane::offer;
// Returns true for the multiplexed lanes, where one connection carries all calls as frames, without
// HTTP.
constexpr bool has_frames(Lane lane) {
  return lane == Lane::quick || lane == Lane::pulse || lane == Lane::replica || lane == Lane::probe;
}
// Returns the largest call body on a multiplexed lane.
inline constexpr std::size_t kQuickCallBytesMax = 1u << 20;
constexpr std::size_t call_bytes_max(Lane lane) {
  return lane == Lane::replica ? 32u << 20 : kQuickCallBytesMax;
}
std::string_view to_string(Lane lane);  // "control"

// How this node's connections reach another node. The handshake runs between the two ends on every
// route, so a route changes nothing but the path of the bytes.
struct Route {
  enum class Kind : std::uint8_t {
    direct,
    reverse,  // the other node opens the connections, and offers them to this one
    relay,    // the member `via` copies the bytes
  };
  Kind kind = Kind::direct;
  std::string via = {};

  bool direct() const { return kind == Kind::direct; }
  friend auto operator<=>(const Route&, const Route&) = default;
};

// Is told of the calls between this node and the others, except for its own probes, and may forbid
// them.
class LinkObserver {
 public:
  virtual ~LinkObserver() = default;
  // These two return false if the node is excluded. The call is then refused.
  virtual bool on_calling(const std::string& node) = 0;
  virtual bool on_called_by(const std::string& node) = 0;
  virtual void on_answer(const std::string& node) = 0;
};

// The identity of one end of a connection, authenticated by the cluster secret if there is one.
struct Sender {
  std::string node_id;
  ReplicaId replica;             // 0: has none yet
  std::uint64_t cluster_id = 0;  // 0: has none yet (joining, bootstrapping)
  // The clusters that its cluster has replaced through quorum recoveries, oldest first.
  std::vector<std::uint64_t> former_clusters = {};

  // Returns true if this node's cluster has replaced the cluster with that id.
  bool replaces(std::uint64_t cluster) const;
};

// Returns why a call from or to an excluded node is refused.
std::string excluded_text(const std::string& node);

// Provides this node's identity and the replica ids configured for other nodes. It is read for each
// new connection and each call; connections made under a previous identity are not reused.
class Self {
 public:
  virtual ~Self() = default;
  virtual Sender identity() const = 0;
  // Returns the replica id configured for `node`, or nullopt if it is unknown here. A node that
  // presents a different one (its disk was emptied or is from an earlier installation) may use only
  // the routes that are open to strangers.
  virtual std::optional<ReplicaId> configured_replica(const std::string& node) const = 0;
  // Called when `by` has proved that it holds the cluster secret and that its cluster has replaced
  // the one that this node presented. The connection is then closed.
  virtual void superseded(const Sender& by) const {}
};

}  // namespace narad::peer
