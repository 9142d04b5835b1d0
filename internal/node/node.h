#pragma once
// One broker node, and the composition root. From an Env and a configuration it opens the data
// directory, the metastore, the ingress WAL and the dispatcher, and serves HTTP. The order of start
// and stop is defined only here. There is one Node per process (or simulated machine), and it runs
// on one event loop.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/core/config/config.h"
#include "internal/frontend/api/broker.h"
#include "internal/frontend/api/topics/fanout.h"
#include "internal/messages/dispatch/dispatcher.h"
#include "internal/messages/fanout/hooks.h"
#include "internal/messages/ingress/ingress.h"
#include "internal/messages/interface/consumers.h"
#include "internal/messages/interface/queues.h"
#include "internal/node/move_parts.h"
#include "internal/operations/interface/admin.h"
#include "internal/operations/monitor/certificate_expiry.h"
#include "internal/storage/datadir/disk_reserve.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/metrics/registry.h"

namespace narad {
class IoLoops;
}

namespace narad::operations {
class Disks;
class Store;
class Replicas;
}  // namespace narad::operations

namespace narad::security {
class PasswordKeeper;
}

namespace narad::messages {
class Backlogs;
}

namespace narad::plans {
class Service;
}

namespace narad::node {

// Settings outside the configuration: sizes that tests and the simulator shrink, and host facts.
struct NodeOptions {
  NodeRelease release{"dev", kSupportedFeatureLevel};
  std::uint64_t delayed_messages_max = kDelayedMessagesMax;  // for each partition
  std::string default_node_id = "narad";                     // host name
  bool serve_http = true;       // false: requests go only through broker() (simulation)
  bool tracks_backlog = false;  // also without HTTP, which makes a simulation slower
  seglog::Knobs log;
  ingress::Options ingress;    // directory and backlog limit come from the configuration
  dispatch::Options dispatch;  // retry and grace come from the configuration
  std::size_t cache_bytes = 128u << 20;
  std::uint64_t read_ahead_bytes = 64u << 20;  // for consumers, and as much again for fan-out
  // Of clients, all connections together. Unset: 256 MiB, or four batches of the largest size.
  std::optional<std::size_t> request_body_bytes;
  std::size_t response_bytes = 256u << 20;           // not yet sent to clients
  std::size_t peer_body_bytes = 512u << 20;          // of requests from other nodes
  std::uint64_t ordering_bytes_max = UINT64_MAX;     // limits storage.ordering_memory_bytes
  std::uint64_t fair_bytes_max = UINT64_MAX;         // limits storage.fair_memory_bytes
  std::uint64_t store_cache_bytes_max = UINT64_MAX;  // limits tiering.cache_bytes
  std::uint32_t uploads_max = UINT32_MAX;            // limits tiering.max_uploads
  std::uint64_t schema_cache_bytes = 128U << 20U;
  std::uint64_t reason_bytes = 64U << 20U;         // for the reasons of nacks
  std::uint64_t mirror_queue_bytes = 128U << 20U;  // of other nodes' records that wait for the disk
  security::PasswordKeeper* password_keeper = nullptr;  // must outlive the node
  // Whether a single node may keep a master secret of access keys in its data directory.
  bool generates_master_secret = false;
  // Raft log entries between two snapshots. A tenth as many are kept after a snapshot covers them.
  std::uint64_t raft_snapshot_entries = raftnode::Options().snapshot_entries;
  // For simulation: wraps the broker as the dispatcher's commit target. Empty: no wrapper.
  std::function<std::unique_ptr<dispatch::CommitTarget>(dispatch::CommitTarget&)> wrap_target;
  moves::host::MoveHooks moves;
  fanout::Hooks fanout;
  // For simulation: called just before an owner frees the records below the offset.
  std::function<void(const TopicPartition&, Offset)> on_freeing;
  std::size_t store_chunk_bytes = 1u << 20;  // in which objects are fetched
  // For simulation: like wrap_target, for the commits to dead-letter topics.
  std::function<std::unique_ptr<dispatch::CommitTarget>(dispatch::CommitTarget&)>
      wrap_dead_letter_target;
  // For simulation: wraps the metastore as owners and followers use it. Empty: no wrapper.
  std::function<std::unique_ptr<metastore::Proposer>(metastore::Proposer&)> wrap_replica_metastore;
  // Like the node's Env, but with a TLS network. They must outlive the node. Null: the node's Env.
  Env* http_env = nullptr;
  Env* cluster_env = nullptr;
  Env* store_env = nullptr;  // for an object store with an https endpoint
  // The loops for client connections. They must outlive the node. Null: the node's own loop.
  IoLoops* io_loops = nullptr;
  monitor::CertificateSource certificates;
  // The Env's file system if it keeps a space reserve, which the node then refills; otherwise null.
  datadir::DiskReserve* reserve = nullptr;
  // Called if start() begins to wait for the raise of the feature level, which can take any time.
  std::function<void()> on_waiting;
  Nanos started_at{0};  // mono clock at process start, for narad_boot_duration_seconds
};

// Shrinks the memory budgets so that together they take at most three quarters of `limit_bytes`.
// Each has a minimum that the largest request needs.
void fit_to_memory(const Config& config, NodeOptions& options, std::uint64_t limit_bytes);
// Returns the budget for the bodies of clients' requests.
std::size_t body_budget(const Config& config, const NodeOptions& options);

class Node {
 public:
  Node(Env& env, Config config, NodeOptions options);
  Node(const Node&) = delete;
  ~Node();  // REQUIRES: stop() has returned, start() was never called, or the node was killed

  // Opens all parts and starts listening. A node with peers becomes ready later, in the background.
  // If its stored feature level is not served, it first waits here until the members have raised
  // it. On error, everything that was opened is closed again, and the error text says what to do.
  Task<Result<void>> start();

  // Stops accepting requests, lets running ones finish within http.shutdown_grace, dispatches what
  // it can, and closes everything cleanly. May be called again, even concurrently. A running
  // start() finishes first. One that waits for a raise, or a later one, fails with `cancelled`.
  Task<void> stop();

  // Reopens the audit file (on SIGHUP). If that fails, the old file stays in use.
  Task<Result<void>> reload();
  // Sets the changed settings that only a restart applies, which the node reports as a trouble.
  void await_restart(const std::vector<std::string>& settings);

  // REQUIRES: start() has succeeded.
  api::Broker& broker();
  operations::Admin& admin();
  plans::Service& plans();
  api::Fanout& fanout_lag();
  messages::Backlogs& backlogs();
  messages::Consumers& consumers();
  messages::Queues& queues();
  operations::Disks& disks();
  operations::Store& store();
  operations::Replicas& replicas();  // REQUIRES: the node has peers
  // Returns the addresses on which HTTP listens; empty if serve_http is off.
  std::vector<Endpoint> http_endpoints() const;
  const std::string& node_id() const;
  // Returns true if the disk with that id is present and usable.
  bool has_disk(const std::string& id) const;
  const Clock& clock() const;  // a cluster::NodeClock
  metrics::Registry& metrics();
  storage::Partitions& partitions();
  const ingress::Ingress& ingress() const;
  metastore::Proposer& metastore();
  std::vector<wire::MoveReport> move_reports() const;  // moves whose destination is this node
  dispatch::PlanStats dispatch_stats() const;
  // Returns the undispatched records in the ingress WAL, or nullopt if it is not open. Unlike
  // dispatch_stats(), it counts those that the dispatcher has not read yet.
  std::optional<std::uint64_t> undispatched() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace narad::node
