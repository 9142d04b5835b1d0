#pragma once
// Monitor keeps a node's gauges up to date, and knows the backlog of its partitions. It only reads:
// it changes nothing on disk and opens no partition. Owned by Node; runs on its event loop.
//
// Four loops do the work, so that a slow disk cannot hold up the gauges that come from memory:
// - vitals copies the state of the node's parts into the registry;
// - backlog reads what the BacklogTracker needs from the partitions' files;
// - space reads the free space of the disks;
// - inventory walks the directories, for file sizes and quarantined copies.
#include <functional>
#include <map>
#include <string_view>

#include "internal/cluster/metastore/metastore.h"
#include "internal/core/wire/move_messages.h"
#include "internal/messages/backlog/backlog_queries.h"
#include "internal/messages/backlog/backlog_tracker.h"
#include "internal/messages/backlog/consumer_queries.h"
#include "internal/operations/monitor/certificate_expiry.h"
#include "pkg/metrics/registry.h"

namespace narad::cluster {
class Membership;
}
namespace narad::placement {
struct BalancerReport;
}
namespace narad::datadir {
class DiskReserve;
}
namespace narad::dispatch {
class Dispatcher;
}
namespace narad::ingress {
class Ingress;
}
namespace narad::moves {
class Runner;
}
namespace narad::replication {
class Service;
}
namespace narad::security {
class Security;
}
namespace narad::storage {
class ClockWatch;
class StorageWatch;
}  // namespace narad::storage

namespace narad::monitor {

class NodeMetrics;

class Monitor {
 public:
  struct Options {
    bool scraped = true;         // false on a node without HTTP, which then measures less
    bool tracks_backlog = true;  // false: only open partitions have figures, without their ages
    Nanos started_at{0};         // mono clock at process start
    CertificateSource certificates;
  };
  // The referenced objects must stay valid until stop() has returned.
  struct Parts {
    metrics::Registry& registry;
    NodeMetrics& publisher;
    metastore::Metastore& metastore;
    const storage::Partitions& partitions;
    datadir::DiskReserve* reserve = nullptr;  // null if the node keeps none
    // Both are null on a node without peers.
    peer::Caller* peers = nullptr;
    const cluster::Membership* membership = nullptr;
  };
  // The parts that are created after the monitor. They must stay valid as long as `Parts`.
  struct Sources {
    const ingress::Ingress* ingress = nullptr;
    const dispatch::Dispatcher* dispatcher = nullptr;
    const moves::Runner* moves = nullptr;  // null on a node that cannot receive a move
    storage::ClockWatch* clock = nullptr;
    security::Security* security = nullptr;  // null on a node without HTTP
    std::function<placement::BalancerReport()> balance;
    const storage::StorageWatch* storage = nullptr;
    std::function<bool()> restored;  // whether the node has found that it was restored
    const replication::Service* replicas = nullptr;  // null on a node without peers
  };

  Monitor(Env& env, Parts parts, Options options);
  // REQUIRES: `server` is not listening yet.
  void add_route(peer::Server& server) {
    queries_.add_route(server);
    consumers_.add_route(server);
  }
  void start(Sources sources);
  Task<void> stop();

  messages::Backlogs& backlogs() { return queries_; }
  backlog::BacklogQueries& queries() { return queries_; }
  backlog::BacklogTracker& tracker() { return tracker_; }
  messages::Consumers& consumers() { return consumers_; }
  // Returns the use of the data directory's disk, as last measured.
  const wire::DiskUse& disk_use() const { return disk_use_; }

  // Returns the alerts whose conditions hold on this node.
  const std::vector<std::string>& alerts() const { return alerts_; }

  // The callbacks of storage::PartitionsOptions with the same names.
  void opened(const storage::OpenPartition& partition);
  void retained(const TopicPartition& id, const seglog::RetentionOutcome& outcome, Nanos took);
  void retention_failed(const TopicPartition& id);

 private:
  Task<void> vitals_loop();
  Task<void> backlog_loop();
  Task<void> space_loop();
  Task<void> inventory_loop();
  void publish_ingress();
  void publish_losses();
  void publish_raft();
  void publish_membership();
  void polled(const char* loop);
  void set(std::string_view gauge, double value) { parts_.registry.gauge(gauge).set(value); }

  Env& env_;
  std::map<std::string, Nanos> polled_at_;  // by loop
  const Parts parts_;
  const Options options_;
  const datadir::DataDir& data_;
  const Nanos interval_;
  Sources sources_;
  backlog::BacklogTracker tracker_;
  backlog::ConsumerQueries consumers_;
  backlog::BacklogQueries queries_;
  wire::DiskUse disk_use_;
  std::vector<std::string> alerts_;
  TaskGroup tasks_;
};

}  // namespace narad::monitor
