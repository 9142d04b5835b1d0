#pragma once
// RestoreWatch notices that this node has lost data that an earlier process had stored durably, as
// after a restore from a snapshot. It compares what the node found at its start with what other
// members remember, and from then on reports the node's progress to them. It also remembers the
// progress of other members. internal/cluster/membership/progress.h has the rules.
//
// Nothing is stored on disk, and the node's start never waits for it. Owned by Node; runs on its
// event loop.
#include <map>
#include <optional>
#include <string>

#include "internal/cluster/membership/progress.h"
#include "internal/cluster/peer/ask_all.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/server.h"
#include "internal/messages/ingress/ingress.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::rollback_watch {

class RestoreWatch {
 public:
  static constexpr Nanos kInterval = std::chrono::seconds(3);  // between reports

  // The referenced objects must stay valid until stop() returns.
  struct Parts {
    const datadir::DataDir& data;
    metastore::Metastore& metastore;
    storage::Partitions& partitions;
    const ingress::Ingress& ingress;
    peer::Caller& peers;
    std::string boot_id;
  };
  // Notes where the Raft log and the ingress WAL end. REQUIRES: the node does not serve peers or
  // clients yet, and has opened no partition.
  RestoreWatch(Env& env, Parts parts);

  // REQUIRES: `server` is not listening yet.
  void add_routes(peer::Server& server);
  // Call whenever a partition has been opened, before anything is committed to it.
  void on_opened(const storage::OpenPartition& partition);
  // Checks once, and then reports until it is cancelled.
  Task<void> run();
  // REQUIRES: run() was cancelled and awaited.
  Task<void> stop();

  // Describes the loss for /readyz; empty if none was found. It stays until the process ends.
  const std::string& trouble() const { return trouble_; }
  // Returns an entry that follows the end of this node's earlier processes, or 0 if no earlier
  // process was a member. It is unset until that is known, and if the node has lost data.
  std::optional<RaftIndex> restarted_at() const {
    return checked_ && trouble_.empty() ? restarted_at_ : std::nullopt;
  }
  // See WitnessedProgress.
  RaftIndex dispatched_at(const std::string& node) const { return witnessed_.dispatched_at(node); }

 private:
  // How far a witness has received this node's progress.
  struct Witness {
    std::string boot_id;  // a witness that restarts has forgotten everything
    std::uint64_t serial = 0;
  };

  const std::string& self() const { return parts_.data.identity().node_id; }
  wire::NodeProgress node_progress() const;
  Task<wire::Progress> recall();
  Task<Result<wire::Progress>> recall_from(std::string node, Nanos deadline);
  Task<void> check(wire::Progress before);
  // Returns the partition as this process found it. Errors: not_found if it is no longer owned, and
  // those of Partitions::open().
  Task<Result<wire::PartitionProgress>> find(wire::PartitionProgress before);
  Task<void> report();
  Task<void> report_to(std::string node);
  Task<http::Response> serve_report(peer::Sender sender, http::Request request);
  Task<http::Response> serve_recall(peer::Sender sender, http::Request request);

  Env& env_;
  const Parts parts_;
  wire::NodeProgress found_node_;
  // Each partition at its first opening. Collected only until the check has ended.
  std::map<TopicPartition, wire::PartitionProgress> found_;
  bool checked_ = false;
  std::string trouble_;
  std::optional<RaftIndex> restarted_at_;

  RaftIndex generation_{0};
  cluster::OwnProgress own_;
  metastore::Versions pruned_at_;
  std::map<std::string, Witness> witnesses_;
  cluster::WitnessedProgress witnessed_;
  peer::AskAll<wire::Progress> recalls_;
};

}  // namespace narad::rollback_watch
