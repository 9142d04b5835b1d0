#pragma once
// BacklogTracker knows the backlog of every partition that this node owns, and never opens one to
// find out. An open partition reports its own figures. The files of a closed one are read once, and
// again only after it was open, lost records to retention or changed its owner. Nothing is stored,
// and no request is made to the object store.
// Owned by Monitor; runs on the node's loop.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/selection.h"
#include "internal/core/model/held_space.h"
#include "internal/messages/backlog/flow_rates.h"
#include "internal/messages/backlog/growth_history.h"
#include "internal/messages/backlog/stored_backlog.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::backlog {

struct PartitionBacklog {
  BacklogFigures figures;
  // Since the oldest unacked message that is not delayed became due, and since its commit. Both are
  // 0 if there is none.
  std::uint64_t oldest_age_ms = 0;
  std::uint64_t stored_for_ms = 0;
  bool oldest_is_due = false;      // no delayed message is older
  std::uint64_t ready_age_ms = 0;  // like oldest_age_ms, for the oldest ready message
  FlowRates::Counts per_ks = {};
  std::uint64_t counted_bytes = 0;  // against max_size_bytes: the size less what can be freed
  HeldSpace held = {};
  Growth growth = {};

  std::uint64_t ready() const {
    const std::uint64_t others = figures.in_flight + figures.delayed + figures.exhausted;
    return figures.backlog - std::min(figures.backlog, others);
  }
};

class BacklogTracker {
 public:
  // The references must outlive this object.
  BacklogTracker(Env& env, const metastore::Proposer& metastore,
                 const storage::Partitions& partitions)
      : env_(env), metastore_(metastore), partitions_(partitions) {}

  // Returns the backlog without any I/O. Returns nullopt for a closed partition whose files have
  // not been read yet or cannot be read. REQUIRES: `row` is the partition's assignment to this
  // node.
  std::optional<PartitionBacklog> find(const TopicPartition& id, const Assignment& row) const;

  // Reads what find() needs and does not have yet. Scans of closed segments that do not fit into
  // about a second are left to the next call. One call at a time.
  Task<void> refresh();

  // What the freeing of settled messages knows about an owned partition.
  struct Freeing {
    HeldSpace held;
    std::uint64_t kept_bytes = 0;    // below the consumer position, and yet not to be freed
    std::uint64_t passed_bytes = 0;  // see correct_division()
  };
  using AskAboutFreeing = std::function<Freeing(const TopicPartition&, const BacklogFigures&)>;
  void ask_about_freeing(AskAboutFreeing ask) { freeing_ = std::move(ask); }

  // Call these when a partition has been opened, and when its files have changed or vanished.
  void opened(const storage::OpenPartition& partition);
  void files_changed(const TopicPartition& id);

 private:
  struct OldestUnacked {
    Offset offset{0};
    UnixMillis committed{0};
    bool exact = false;   // false: `committed` is only an upper bound
    bool remote = false;  // the record is only in the object store, so no scan can find it
    UnixMillis delayed_until{0};
  };
  // The messages that have been due, or ready, for longest.
  struct Longest {
    std::optional<OldestUnacked> record;  // delivery::LongestDue::record
    std::optional<UnixMillis> waited_until;
  };
  struct Entry {
    Assignment row;                         // the ownership that the rest describes
    std::optional<BacklogFigures> figures;  // as last seen, open or closed
    std::optional<OldestUnacked> oldest;
    std::optional<Offset> start;  // RemoteRange::start, if the log does not begin with its files
    bool current = false;         // `figures` were read from files that have not changed since
    bool complete = false;        // StoredBacklog::complete
    std::uint64_t changes = 0;    // counts the events that outdate a read in progress
    Nanos retry_at{0};            // after a failed read
    std::optional<UnixMillis> next_due;  // StoredBacklog::next_due, which outdates `figures`
    // Expires once the last opening of the partition has written its final state.
    std::weak_ptr<delivery::Delivery> opening;
    // As last seen while the partition was open. They replace `oldest` for the ages.
    std::optional<Longest> longest_due, longest_ready;
    FlowRates rates;                         // of that opening
    std::unique_ptr<GrowthHistory> history;  // null until the partition is written to

    bool age_needs_scan() const { return oldest && !oldest->exact && !oldest->remote; }
  };
  struct Read;

  std::shared_ptr<storage::OpenPartition> find_open(const TopicPartition& id,
                                                    const Assignment& row) const;
  void sample_growth(const storage::OpenPartition& open, Entry& entry) const;
  void count_bytes(const TopicPartition& id, const Topic& topic, PartitionBacklog& found) const;
  void follow_assignments();
  void follow_log_starts();
  void follow_clock();
  Task<void> read_hidden_waits();
  std::optional<Read> prepare_read(const TopicPartition& id, Entry& entry);
  Task<void> read(std::vector<Read> reads, Tail tail);
  void store(const Read& read);
  Task<void> read_closed();
  Task<void> read_open();
  Task<void> read_longest(const TopicPartition& id, Entry& entry, bool only_ready);
  Task<void> scan_closed();
  void date_remote_records();

  Env& env_;
  Nanos clock_offset_ = env_.clock.wall() - env_.clock.boot();  // at the last refresh
  const metastore::Proposer& metastore_;
  const storage::Partitions& partitions_;
  AskAboutFreeing freeing_;  // may be empty
  metastore::Selection used_{[](const Topic&, const Assignment& a) { return a.used; }};
  // Only refresh() erases entries, so its iterators stay valid while it is suspended.
  std::map<TopicPartition, Entry> entries_;
};

}  // namespace narad::backlog
