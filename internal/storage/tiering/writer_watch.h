#pragma once
// WriterWatch reads the store's pulses on every node, and writes them on one. From that it
// knows whether this node has the cluster's store, and whether another cluster writes to it.
// format/pulse.h has the decisions. Owned by the Context; runs on the node's loop.
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/storage/tiering/format/pulse.h"
#include "pkg/async/task.h"

namespace narad::tiering {

struct Context;
struct SeenPulses;

class WriterWatch {
 public:
  explicit WriterWatch(Context& context) : context_(context) {}
  Task<void> run();  // until it is cancelled

  // Returns the value for Member::store_fault.
  std::string fault() const;
  // Whether the cluster uses its store, and therefore writes pulses.
  bool is_active() const { return needed_; }
  // Whether this node does the work for the whole cluster: the leader, unless it has a fault and
  // another member has none.
  bool leads() const;
  // Whether this node may upload. The marker must be checked as well.
  bool may_write() const;
  // Whether it may also replace objects that describe the cluster.
  bool may_publish() const;
  // Objects may be deleted by the decisions up to this entry.
  RaftIndex deletes_through() const;
  // Local segments may be removed if their objects were recorded up to this entry.
  RaftIndex removes_through() const;
  // Returns one line for each problem, for /readyz.
  std::vector<std::string> troubles() const;

 private:
  bool is_needed();
  FaultTracker::Others others() const;
  Task<Result<void>> look();
  Task<Result<void>> renew(metastore::ViewPtr view, SeenPulses seen, Sighting sighting);
  Task<void> close_writer_object(std::uint64_t store_id, Pulse found, Pulse latest);
  void note(std::string_view seen);

  Context& context_;
  bool has_looked_ = false;
  bool needed_ = false;                  // as of the last look
  std::optional<FaultTracker> tracker_;  // set by the first read
  std::string failure_;                  // of the last read or write; empty if it succeeded
  bool has_seen_current_ = false;        // so this process has the cluster's store
  bool sees_old_ = false;                // the last read found a stale or ancient pulse
  RaftIndex shared_after_{0};
  std::uint64_t written_ = 0;  // the token that this node wrote a period ago, or 0
  struct Closing {
    Pulse found;  // in the writer object
    int failures = 0;
    Nanos retry_at{0};
  };
  Closing closing_;
};

}  // namespace narad::tiering
