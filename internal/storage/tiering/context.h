#pragma once
// What the parts of tiered storage share. Owned by the Service; used on the node's loop.
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/selection.h"
#include "internal/storage/partitions/clock_watch.h"
#include "internal/storage/tiering/catalog.h"
#include "internal/storage/tiering/fetch_cache.h"
#include "internal/storage/tiering/format/retry_backoff.h"
#include "internal/storage/tiering/local_logs.h"
#include "internal/storage/tiering/options.h"
#include "internal/storage/tiering/reconciler.h"
#include "internal/storage/tiering/writer_watch.h"

namespace narad::tiering {

struct Context {
  Context(Env& env, Options options, Uses uses, std::unique_ptr<objstore::Store> object_store);

  Env& env;
  const Options options;
  metastore::Proposer& metastore;
  storage::Partitions& partitions;
  storage::ClockWatch& clock;
  metrics::Registry& registry;
  const std::function<bool()> metadata_is_stale;
  const std::function<void()> fault_changed;
  ClusterStore store;
  Catalog catalog;
  LocalLogs logs;
  FetchCache cache;
  RetryBackoff backoff;
  WriterWatch writer{*this};
  Reconciler reconciler{env, *this};
  TaskGroup listings;  // on behalf of readers and commits

  const std::string& node_id() const { return partitions.data().identity().node_id; }
  // Whether this process has known the current metadata at some time.
  bool has_caught_up();
  // Returns the partition as the metadata shows it now, if that is current and this node has a
  // copy.
  std::optional<Place> here(const TopicPartition& id) const;
  // Returns the partitions that are or were tiered, and of which this node has a usable copy. They
  // are sorted.
  std::vector<TopicPartition> tiered_here();
  // Whether any partition of the cluster is or was tiered.
  bool any_tiered();
  // Replaces the place's RemoteLog. Fails with conflict if it or the ownership has changed.
  Task<Result<void>> record(Place place, RemoteLog remote);
  // As storage::Partitions::remove_below(), with the same REQUIRES.
  Task<Result<void>> remove_below(Place place, Offset end);
  // Logs a failure of background work, at most once a minute for each kind of `work`. A partition
  // that has just moved or was deleted is no failure.
  void report(const char* work, std::string_view subject, const Result<void>& outcome);
  // Like report(), for work that should back off while the store refuses it.
  void report_attempt(const char* work, std::string_view subject, const Result<void>& outcome);
  // Returns the partitions for which a missing or damaged object was reported in the last minute.
  std::vector<std::string> with_lost_objects();
  bool is_backing_off(const char* work, std::string_view subject) const {
    return backoff.holds_back(work, subject, env.clock.mono());
  }

 private:
  metastore::Selection tiered_{[](const Topic& topic, const Assignment& row) {
    return row.remote.active() || topic.tiered();
  }};
  std::map<std::string, Nanos> lost_at_;  // by partition
  bool caught_up_ = false;
  std::map<std::string_view, Nanos> quiet_until_;
};

}  // namespace narad::tiering
