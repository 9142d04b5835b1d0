#pragma once
// JSON bodies of the membership calls: identity probe (who), join, heartbeat and their refusals.
// Pure. The routes are listed in internal/core/wire/routes.md.
//
// Decoders check sizes before storing values and ignore unknown fields, because a newer release may
// send more. Any other problem returns invalid_argument naming the field. Golden file:
// testdata/wire/member_messages.ndjson.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/feature_level.h"
#include "pkg/base/result.h"
#include "pkg/raft/configuration.h"

namespace narad::wire {

inline constexpr std::size_t kMemberMessageBytesMax = 1 << 20;
inline constexpr std::size_t kBootstrapNodesMax = 64;
inline constexpr std::size_t kDamagedTopicsMax = 16;

// A member's cluster address.
struct MemberAddress {
  std::string id;
  std::string cluster_addr;
  friend bool operator==(const MemberAddress&, const MemberAddress&) = default;
};

// The response to GET /peer/v1/who, which any node gives to any caller that has the cluster secret.
// A starting node learns from it whether a cluster exists and how it was bootstrapped.
struct WhoAnswer {
  std::string node;
  raft::ReplicaId replica;
  std::uint64_t cluster_id = 0;  // 0: its disk belongs to no cluster
  // The configuration that this node bootstrapped with; empty if it joined or has no cluster.
  std::vector<raft::Member> bootstrap_members;
  std::string leader;  // the leader it knows, or empty
  // The members that this node knows, which may be missing from a new node's cluster.peers.
  std::vector<MemberAddress> members;
  // The highest level that its release supports. 0 if the node may belong to a cluster below
  // kOldestServedLevel: it waits for the raise, or its release is from before this field.
  std::uint64_t feature_level = 0;
  friend bool operator==(const WhoAnswer&, const WhoAnswer&) = default;
};

// A node's description of itself, sent in join requests and heartbeats.
struct MemberInfo {
  std::string id;
  raft::ReplicaId replica;
  std::string boot_id;
  std::string http_addr;
  std::string cluster_addr;
  std::vector<std::string> disks;
  NodeRelease release = {};
  // The path of each of `disks`, in the same order.
  std::vector<std::string> disk_paths = {};
  // The fault of each of `disks` (model/disk_fault.h), or empty if none has one.
  std::vector<std::string> disk_faults = {};
  std::string zone = {};         // cluster.zone
  RaftIndex outlived{0};         // see metastore::Member
  std::string store_fault = {};  // likewise
  friend bool operator==(const MemberInfo&, const MemberInfo&) = default;
};

struct JoinRequest {
  std::uint64_t cluster_id = 0;  // of the cluster it means to join
  MemberInfo member;
  friend bool operator==(const JoinRequest&, const JoinRequest&) = default;
};

// The node was admitted: it is in the Raft configuration (a new replica as a non-voter), and is a
// member in the metastore as of `index`.
struct JoinAnswer {
  std::uint64_t cluster_id = 0;
  std::string leader;
  RaftIndex index{0};
  friend bool operator==(const JoinAnswer&, const JoinAnswer&) = default;
};

// A node's report for drains and stops, above all on the messages that it accepted.
struct DrainStatus {
  RaftIndex drain_id{0};  // 0: not draining, as far as the node knows
  // The node responds 503 to produce requests because of that drain. It will also do so after a
  // restart, before it has contacted any other node.
  bool refuses_produce = false;
  std::uint64_t unanswered = 0;   // produce requests admitted earlier and still in progress
  bool wal_open = false;          // false: the contents of its ingress WAL are unknown
  std::uint64_t wal_records = 0;  // records in its ingress WAL that are not yet dispatched
  // The hold for a stop that also makes the node respond 503 to produce requests; 0: none. This
  // does not survive a restart.
  RaftIndex hold_id{0};
  // The node is draining and may have stale copies that it has not compared with their owners since
  // its last partition moved away.
  bool unchecked_copies = false;
  bool disk_missing = false;  // one of its disks is missing, so the copies there cannot be checked
  // Topics whose replicas the node cannot use until an operator repairs their directories. A list
  // of kDamagedTopicsMax names may be incomplete.
  std::vector<std::string> damaged_topics = {};
  // Since the node's start, one of its in-sync replicas has not been compared with the owner's.
  // Either of them may be the only one with the last leases and acks.
  bool rejoining = false;

  // Returns true if every accepted message is in a partition and the node accepts no more.
  bool empty_under(RaftIndex drain) const {
    return drain_id == drain && refuses_produce && nothing_left();
  }
  // The same for a node that is held for a stop.
  bool empty_for_stop(RaftIndex hold) const { return hold_id == hold && nothing_left(); }
  bool nothing_left() const { return unanswered == 0 && wal_open && wal_records == 0; }
  friend bool operator==(const DrainStatus&, const DrainStatus&) = default;
};

// The free space that partitions may still use on a disk: the available bytes, minus the reserve,
// minus the bytes that the node's incoming moves have yet to write.
struct DiskCapacity {
  std::string disk;
  std::uint64_t total = 0;  // size of the disk
  std::uint64_t capacity = 0;
  friend bool operator==(const DiskCapacity&, const DiskCapacity&) = default;
};
struct MemberCapacity {
  std::vector<DiskCapacity> disks;  // empty: not measured yet
  std::vector<RaftIndex> moves;     // the moves whose bytes are already subtracted
  friend bool operator==(const MemberCapacity&, const MemberCapacity&) = default;
};

struct HeartbeatRequest {
  MemberInfo member;
  DrainStatus drain;
  MemberCapacity capacity = {};
  UnixMillis wall{0};            // the member's wall clock if it vouches for it, and otherwise 0
  UnixMillis doubted_wall{0};    // the same clock if it does not
  UnixMillis confirmed_time{0};  // the time that it uses, if two clocks have agreed on that; or 0
  friend bool operator==(const HeartbeatRequest&, const HeartbeatRequest&) = default;
};

// Proves that the responder was still the leader after the heartbeat arrived, and that the member
// was alive at `index`.
struct HeartbeatAnswer {
  RaftIndex index{0};
  std::uint64_t term = 0;
  std::string leader;
  // The time according to a majority of the members' wall clocks; 0: unknown. A member whose clock
  // differs by five minutes expires no data.
  UnixMillis wall{0};
  // The bounds of the true time, unless several clocks are wrong; 0: unknown.
  UnixMillis earliest{0}, latest{0};
  friend bool operator==(const HeartbeatAnswer&, const HeartbeatAnswer&) = default;
};

// Why a membership request was refused. Each reason has a fixed HTTP status.
enum class Refused : std::uint8_t {
  not_leader,     // 421: ask `leader` (empty if unknown)
  unavailable,    // 503: try again
  unknown,        // 404: not a member: ask to join
  replaced,       // 409: the node is configured under another replica id: ask to join
  other_cluster,  // 409
  removed,        // 410: see removed_at
  invalid,        // 400
  too_old,        // 426: its release does not support the cluster's feature level
};
std::string_view to_string(Refused reason);
int status_of(Refused reason);

struct MemberRefusal {
  Refused reason = Refused::unavailable;
  std::string error;   // text for operators
  std::string leader;  // for not_leader
  RaftIndex removed_at{0};
  UnixMillis removed_ms{0};
  friend bool operator==(const MemberRefusal&, const MemberRefusal&) = default;
};

// What a node has found out about its link to another, if the direct route is not in good use.
enum class LinkStatus : std::uint8_t {
  late,         // a probe is overdue
  unreachable,  // no route works
  excluded,     // the same, and the node's calls are refused
  relayed,
  reversed,  // it uses connections that the other node opens
};
std::string_view to_string(LinkStatus status);

struct LinkNews {
  std::string node;
  LinkStatus status = LinkStatus::late;
  friend bool operator==(const LinkNews&, const LinkNews&) = default;
};

// The body of POST /peer/v1/link, and of its response. Spaces may follow it.
struct LinkReport {
  std::vector<LinkNews> links;
  friend bool operator==(const LinkReport&, const LinkReport&) = default;
};
std::string encode(const LinkReport& m);
Result<LinkReport> decode_link_report(std::string_view body);

std::string encode(const WhoAnswer& m);
std::string encode(const JoinRequest& m);
std::string encode(const JoinAnswer& m);
std::string encode(const HeartbeatRequest& m);
std::string encode(const HeartbeatAnswer& m);
std::string encode(const MemberRefusal& m);

Result<WhoAnswer> decode_who_answer(std::string_view body);
Result<JoinRequest> decode_join_request(std::string_view body);
Result<JoinAnswer> decode_join_answer(std::string_view body);
Result<HeartbeatRequest> decode_heartbeat_request(std::string_view body);
Result<HeartbeatAnswer> decode_heartbeat_answer(std::string_view body);
// Never fails. A body that is not a refusal (from the peer server or a proxy) becomes `unavailable`
// with the body as its text.
MemberRefusal decode_refusal(int status, std::string_view body);

}  // namespace narad::wire
