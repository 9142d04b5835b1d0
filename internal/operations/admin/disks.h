#pragma once
// Disks implements operations::Disks. It reports on this node's disks, collects the reports of
// other nodes, and proposes the entries that begin and cancel a disk's drain. Owned by the node;
// runs on its event loop.
//
// It also completes the drain of a local disk. Once the disk holds no copy of any partition, it is
// taken off the list of expected disks in node.json. The node then starts without it, and accepts
// an empty directory in its place. A disk is reported as drained only after that change is durable.
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/ask_all.h"
#include "internal/operations/interface/disks.h"
#include "internal/storage/datadir/data_dir.h"
#include "pkg/async/shield.h"
#include "pkg/http/message.h"

namespace narad::peer {
class Caller;
class Server;
}  // namespace narad::peer

namespace narad::storage {
class Partitions;
}

namespace narad::admin {

// Returns the paths of the usable disks, as the node registers them (Member::disk_paths).
std::vector<std::string> disk_paths(const datadir::DataDir& data);

class Disks final : public operations::Disks {
 public:
  // The references outlive this. `peers` is null on a node without peers.
  Disks(Env& env, datadir::DataDir& data, metastore::Proposer& metastore,
        const storage::Partitions& partitions, peer::Caller* peers);

  // REQUIRES: `server` is not listening yet.
  void add_route(peer::Server& server);
  // Keeps node.json up to date with the drains of this node's disks. Runs until it is cancelled.
  Task<void> run();
  // Calls storage::take_back_disks() when no other change of node.json is in progress.
  Task<std::vector<datadir::Disk>> take_back();
  // REQUIRES: run() has ended, and no more requests arrive.
  Task<void> stop();

  Task<operations::DisksByNode> reports(std::vector<std::string> nodes, Nanos deadline) override;
  Task<Result<>> set_draining(metastore::SetDiskDraining entry) override;

 private:
  Task<Result<wire::DiskReports>> report_of(std::string node, Nanos deadline);
  Task<wire::DiskReports> own_report();
  Task<wire::DiskReports> survey();
  Task<std::vector<datadir::Disk>> take_back_in_turn();
  Task<Result<>> update_expected(std::vector<std::string> ids);
  bool has_unfinished_drain() const;

  Env& env_;
  datadir::DataDir& data_;
  metastore::Proposer& metastore_;
  const storage::Partitions& partitions_;
  peer::Caller* const peers_;
  const std::string self_;
  Mutex surveying_;  // a disk that hangs then occupies only one blocking job
  bool write_failed_ = false;
  Shield shield_;  // lets a change of node.json finish even if its caller is cancelled
  peer::AskAll<wire::DiskReports> all_;
};

}  // namespace narad::admin
