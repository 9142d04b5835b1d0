#pragma once
// Repairer restores the damaged frames of this node's replicas from other replicas, and answers
// their calls for frames. Owned by the node; runs on its loop. A crash during a repair leaves
// damage, which the next repair finds. See docs/internals/replica-repair.md.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"
#include "internal/replication/scrub/fetch.h"
#include "internal/storage/partitions/confirmed_leases.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/async/event.h"

namespace narad::scrub {

class Repairer {
 public:
  // The references must outlive the repairer, and it must outlive Partitions::close_all().
  // `on_loss` is called once for each damage that no replica can repair.
  Repairer(Env& env, metastore::Proposer& metastore, storage::Partitions& partitions,
           peer::Caller& caller, std::function<void()> on_loss)
      : env_(env),
        metastore_(metastore),
        partitions_(partitions),
        caller_(caller),
        on_loss_(std::move(on_loss)) {}

  void add_route(peer::Server& server);
  storage::Partitions& partitions() const { return partitions_; }

  // Opens this node's replica, as the owner or as a follower.
  Task<Result<storage::Pin>> open(TopicPartition id, Incarnation incarnation);
  // Implements SegmentRepair (internal/storage/partition_log/partition.h) for an open replica.
  Task<Result<bool>> repair(TopicPartition id, Offset segment);
  // Opens the replica if necessary, and repairs the segments that hold these offsets. If the log
  // ends too early or is unusable, it makes the owner open the partition, which then sends what is
  // missing.
  Task<Result<void>> open_and_repair(TopicPartition id, Incarnation incarnation,
                                     seglog::LostRange offsets);
  // Tells the owner this follower's stored high watermark, and the digest of its consumer state if
  // that is not 0. If its own differ, the owner calls its followers, which it would not do while
  // the partition is idle. Does nothing on the owner.
  Task<Result<void>> report_watermark(TopicPartition id, Incarnation incarnation, Offset watermark,
                                      std::uint64_t consumers = 0);
  // Has this replica's damaged consumer state written again, with what the other replicas know.
  Task<Result<void>> repair_consumers(TopicPartition id, Incarnation incarnation);
  // Returns the version that the journal of leases must have, while this replica is in sync.
  delivery::LeaseVersion confirmed_leases(const TopicPartition& id) const;

 private:
  // The repairs of one partition, which run one at a time.
  struct Turn {
    explicit Turn(Env& env) : lock(env) {}
    Mutex lock;
    // The last failure. Repairs of that segment repeat it for a moment, without reading the file.
    std::optional<Error> failure;
    Offset failed_segment{0};
    Nanos retry_at{0};
  };
  // The nodes that failed to answer during one repair, and why. They are not asked again.
  using Failures = std::map<std::string, Error>;

  const std::string& node_id() const { return partitions_.data().identity().node_id; }
  Task<Result<bool>> repair_in_turn(std::shared_ptr<Partition> log, Offset segment);
  // Restores some frames of the range. Returns false if no replica that answers has any.
  Task<Result<bool>> restore_some(std::shared_ptr<Partition> log, LogRange damage,
                                  Failures& failures);
  Task<Result<Fetched>> fetch(std::string node, const peer::Rpc<FetchCall, Fetched>& rpc,
                              FetchCall call);
  void report_lost(const TopicPartition& id, const LogRange& damage);
  Task<Result<Fetched>> find_frames(std::string caller, FetchCall call);
  Task<Result<Fetched>> compare_watermark(FetchCall call);

  Env& env_;
  metastore::Proposer& metastore_;
  storage::Partitions& partitions_;
  peer::Caller& caller_;
  const std::function<void()> on_loss_;
  std::map<TopicPartition, std::shared_ptr<Turn>> turns_;
  std::set<std::pair<TopicPartition, Offset>> reported_;  // damage that no replica can repair
};

}  // namespace narad::scrub
