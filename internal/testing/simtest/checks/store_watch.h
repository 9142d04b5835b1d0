#pragma once
// StoreWatch runs the simulated S3 of the scenario "tiering", injects its faults, and compares its
// objects with the metadata. Owned by the World.
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/cluster/metastore/tiering_commands.h"
#include "internal/core/config/config.h"
#include "internal/storage/tiering/format/chain.h"
#include "internal/testing/simtest/checks/oracle.h"
#include "pkg/objstore/sim/bucket.h"
#include "pkg/sim/machine.h"
#include "pkg/sim/plan.h"
#include "pkg/sim/reach.h"

namespace narad::simtest {

inline constexpr Nanos kSimulatedPulse = std::chrono::seconds(1);

class StoreWatch {
 public:
  // `id` must not be that of a node.
  StoreWatch(sim::Sim& sim, sim::SimNet& net, sim::NodeId id, Oracle& oracle, sim::Reach& reach);

  sim::Machine& machine() { return machine_; }
  objstore::Settings settings() const { return bucket_.settings(machine_.host()); }

  // Gives the bucket the limits and oddities of some real ones, for the whole run.
  void make_odd();
  static std::vector<sim::FaultKind> fault_kinds();
  // Returns false if the fault is of another kind.
  bool apply(const sim::Fault& fault);
  void heal() {
    bucket_.faults = {};
    rival_since_.reset();
  }
  // Makes a node's configuration wrong, if a fault says so.
  void misconfigure(int node, Config& config) const;
  // Corrects the configurations, and returns the nodes that need a restart.
  std::vector<int> correct_settings();
  // Returns what an operator would propose to end the cluster's doubt about the store, if it has
  // one.
  std::optional<metastore::ClaimStore> claim() const;

  // Checks a newer state. The store must have every record that it calls remote, and records may
  // expire only by their retention. `latest_wall` is the time of the clock that is furthest ahead,
  // or nullopt if clocks are stepped in this run.
  void shown(const metastore::ViewPtr& state, std::optional<UnixMillis> latest_wall);
  // Returns the key of an object that nothing needs any more, or an empty string.
  std::string find_orphan() const;
  using Found = std::function<void(Offset, std::string_view payload)>;
  // Calls `found` for each intact record that the metadata calls remote.
  void read_records(const Found& found) const;

 private:
  std::string prefix_of(const LogName& log, const Assignment& row) const;
  std::vector<tiering::RemoteSegment> segments_in_store(const LogName& log,
                                                        const Assignment& row) const;
  tiering::Chain chain_in_store(const LogName& log, const Assignment& row) const {
    return tiering::chain_of(row.remote, segments_in_store(log, row));
  }
  void read_log(const LogName& log, const Assignment& row, const Found& found) const;
  void write_as_rival(Nanos until, bool is_old_release);
  void excuse_forgotten(const metastore::State& recovered);
  void check_expiry(const LogName& log, const Topic& topic, const tiering::Chain& before,
                    const RemoteLog& now, std::optional<UnixMillis> latest_wall);

  sim::Sim& sim_;
  Oracle& oracle_;
  sim::Reach& reach_;
  objstore::sim::Bucket bucket_;
  sim::Machine machine_;
  metastore::ViewPtr newest_;
  bool forgot_objects_ = false;
  std::optional<RaftIndex> rival_since_;          // while a copy of the cluster writes to the store
  std::map<int, std::string> wrong_stores_;       // by node; empty: it has no store
  std::map<std::string, tiering::Chain> chains_;  // by prefix, as of `newest_`
};

}  // namespace narad::simtest
