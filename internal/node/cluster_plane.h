#pragma once
// The node-to-node side of a node: the peer server and client, the Raft transport, the forwarding
// of proposals, and membership. It connects the interfaces that these parts declare and makes no
// decisions of its own. Owned by Node; runs on its event loop.
//
//   ClusterPlane plane(env, config, data);
//   metastore = open(..., {.transport = &plane, .forwarder = &plane.forwarder()});
//   plane.attach(metastore, drain);
//   plane.await_raise();  // if the level is not served; then create the partitions, and so on
//   plane.listen(local, notifier, move_handlers);
//   plane.form(...)  ->  plane.start()
//   ...
//   plane.transfer_leadership(); ...; plane.stop();
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "internal/cluster/links/stop_notice.h"
#include "internal/cluster/membership/membership.h"
#include "internal/cluster/membership/proposal_forwarder.h"
#include "internal/cluster/membership/raft_consensus.h"
#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/raft_lane.h"
#include "internal/cluster/peer/server.h"
#include "internal/cluster/raftnode/transport.h"
#include "internal/core/config/config.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/long_poll_notifier.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/operations/monitor/call_metrics.h"
#include "internal/placement/balancer/operations.h"
#include "internal/placement/moves/host/move_routes.h"
#include "internal/placement/planner/capacity.h"
#include "internal/storage/datadir/data_dir.h"

namespace narad::cluster {
class UpgradeWait;
}

namespace narad::node {

class ClusterPlane final : public raftnode::Transport,
                           private peer::Self,
                           private peer::AddressBook,
                           private cluster::FormationHost {
 public:
  // Returns true if the configuration lists peers.
  static bool wanted(const Config& config) { return !config.cluster.peers.empty(); }
  // Fails with invalid_argument, naming the setting, if nodes could not authenticate each other.
  static Result<void> check(const Config& config);
  // Fails with conflict if the metastore is from before the quorum recovery that node.json records.
  static Result<void> check_epoch(const datadir::DataDir& data, const metastore::State& state);

  // `data` and `registry` must outlive this object. REQUIRES: wanted() is true and check() has
  // passed. `body_bytes_max` limits the memory for the requests of other nodes.
  ClusterPlane(Env& env, const Config& config, datadir::DataDir& data, NodeRelease release,
               std::size_t body_bytes_max, metrics::Registry& registry);
  ~ClusterPlane() override;  // REQUIRES: stop() has returned, or the node was killed

  // `metastore` must stay valid until stop(). `drain` returns the drain status for heartbeats.
  void attach(metastore::Metastore& metastore, std::function<wire::DrainStatus()> drain);
  // Sets the source of the disks' faults in join requests and heartbeats.
  void report_disk_faults(std::function<std::vector<std::string>()> faults) {
    disk_faults_ = std::move(faults);
  }
  void report_store_fault(std::function<std::string()> fault) { store_fault_ = std::move(fault); }
  const std::string& boot_id() const { return boot_id_; }
  // Sets the source of Member::outlived.
  void report_outlived(std::function<RaftIndex()> outlived) { outlived_ = std::move(outlived); }
  metastore::Forwarder& forwarder() { return forwarder_; }
  broker::RemoteOwners& owners() { return owners_; }
  // REQUIRES: listen() was called.
  const placement::AskSize& ask_size() const { return ask_size_; }
  // See placement::Balancer::shrink_with().
  void shrink_with(std::function<Task<void>(std::vector<placement::Misfit>)> shrink);

  // The peer server, for parts that add routes of their own before listen().
  peer::Server& server() { return server_; }
  // Serves only Raft and what cluster::UpgradeWait needs, until this node has stored the raise of
  // the feature level. Errors: those of UpgradeWait::run() and of listen(). REQUIRES: attach() has
  // begun the wait, and listen() was not called.
  Task<Result<void>> await_raise();
  // Null unless attach() has found a level that is not served.
  cluster::UpgradeWait* upgrade_wait() { return upgrade_wait_.get(); }
  // Adds every peer route and listens. Errors: those of Net::listen(), with what to do.
  Result<void> listen(broker::LocalBroker& local, broker::LongPollNotifier& notifier,
                      moves::host::MoveHandlers moves);
  // Waits, perhaps forever, until this node is a member. If the result is `removed`, the process
  // has already been told to exit.
  Task<Result<cluster::Formed>> form() { return membership_->form(); }
  // REQUIRES: form() has returned a result other than `removed`.
  void start();

  Task<void> transfer_leadership();
  Task<void> stop(Nanos grace);

  std::vector<std::string> why_not_ready() const;
  // Returns the leader's view of moves and decommissions; empty if this node is not the leader.
  placement::BalancerReport balance() const;
  cluster::Membership& membership() { return *membership_; }
  const links::LinkWatch& links() const { return *links_; }
  // Null before attach().
  links::StopNotice* stop_notice() { return stop_notice_.get(); }
  placement::Operations& operations() { return *operations_; }
  // The peer client, for parts that are constructed elsewhere. Valid until stop().
  peer::Caller& caller() { return peers_; }

  // ---- raftnode::Transport
  void send(const std::string& node, raft::Message message) override;

 private:
  bool may_run_raft() const;
  // Adds the routes of Raft and of proposals, and listens.
  Result<void> listen_with_raft(peer::Server& server);

  // ---- peer::Self, peer::AddressBook
  peer::Sender identity() const override;
  std::optional<raft::ReplicaId> configured_replica(const std::string& node) const override;
  void superseded(const peer::Sender& by) const override;
  std::optional<Endpoint> address_of(const std::string& node) const override;
  // ---- cluster::FormationHost
  cluster::OwnDisk disk() const override;
  wire::MemberInfo member_info() const override;
  std::string leader() const override;
  std::string data_dir() const override { return data_.root(); }
  Task<Result<>> adopt(std::uint64_t cluster_id, std::vector<raft::Member> bootstrap_members,
                       std::vector<std::uint64_t> former_clusters) override;
  Task<Result<>> bootstrap(std::vector<raft::Member> configuration) override;

  Env& env_;
  const Config& config_;
  datadir::DataDir& data_;
  const std::string boot_id_;
  const NodeRelease release_;
  std::function<std::vector<std::string>()> disk_faults_;
  std::function<RaftIndex()> outlived_;
  std::function<std::string()> store_fault_;
  metastore::Metastore* metastore_ = nullptr;
  std::unique_ptr<cluster::RaftConsensus> consensus_;  // from attach() on
  std::map<std::string, Endpoint> configured_;         // peer addresses from cluster.peers
  monitor::CallMetrics call_metrics_;
  peer::Peers peers_;
  peer::Server server_;
  peer::RaftLane raft_lane_;
  cluster::ProposalForwarder forwarder_;
  broker::RemoteOwners owners_;
  std::unique_ptr<cluster::Membership> membership_;  // from attach() on
  std::unique_ptr<links::LinkWatch> links_;          // likewise
  std::unique_ptr<links::StopNotice> stop_notice_;   // likewise
  placement::Balancer* balancer_ = nullptr;          // likewise; owned by `membership_`
  std::unique_ptr<cluster::UpgradeWait> upgrade_wait_;
  std::unique_ptr<peer::Server> upgrade_server_;  // in place of `server_` during that wait
  placement::AskSize ask_size_;
  std::unique_ptr<placement::Operations> operations_;  // likewise
};

}  // namespace narad::node
