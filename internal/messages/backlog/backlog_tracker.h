#pragma once
// BacklogTracker knows the backlog of every partition that this node owns. An open partition
// reports its own figures. The files of a closed one are read once, and again only after it was
// open, lost records to retention or changed its owner. If they do not show what the open partition
// would, the tracker has it opened, and has no figures until then. Nothing is stored. Owned by
// Monitor; runs on the node's loop.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/metastore/selection.h"
#include "internal/core/model/disks/held_space.h"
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

  // Returns the backlog without any I/O, or nullopt if it is not known. REQUIRES: `row` is the
  // partition's assignment to this node.
  std::optional<PartitionBacklog> find(const TopicPartition& id, const Assignment& row) const;
  // Returns the holders of the partition's leases. Otherwise it is like find().
  std::optional<std::vector<SeenConsumer>> holders(const TopicPartition& id,
                                                   const Assignment& row) const;

  // Reads what find() needs and does not have yet. The scans and the openings that do not fit into
  // about a second each are left to the next call. One call at a time.
  Task<void> refresh();
  // Returns when the next refresh is due: after `interval`, or sooner if figures are missing.
  Task<void> await_refresh(Event& metadata_changed, Nanos interval);

  // Opens a partition with the settings that its counts depend on.
  using Open =
      std::function<Task<Result<std::optional<storage::Pin>>>(TopicPartition, Incarnation)>;
  // `may_open` says whether the node is in a state to open partitions at all.
  void open_with(std::function<bool()> may_open, Open open) {
    may_open_ = std::move(may_open);
    open_ = std::move(open);
  }

  // What the freeing of settled messages knows about an owned partition.
  struct Freeing {
    HeldSpace held;
    std::uint64_t kept_bytes = 0;    // below the consumer position, and yet not to be freed
    std::uint64_t passed_bytes = 0;  // see correct_division()
  };
  using AskAboutFreeing = std::function<Freeing(const TopicPartition&, const BacklogFigures&)>;
  // Returns what holds the partition's finished work, even if it has no figures.
  HeldSpace held(const TopicPartition& id) const {
    return freeing_ ? freeing_(id, {}).held : HeldSpace();
  }
  void ask_about_freeing(AskAboutFreeing ask) { freeing_ = std::move(ask); }

  // Call these when a partition has been opened or closed, and when its files have changed or
  // vanished.
  void opened(const storage::OpenPartition& partition);
  void closed(const storage::OpenPartition& partition);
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
    std::optional<BacklogFigures> figures;  // of the closed partition, if they are known
    std::optional<OldestUnacked> oldest;
    std::optional<Offset> start;   // RemoteRange::start, if the log does not begin with its files
    bool current = false;          // `figures` were read from files that have not changed since
    bool complete = false;         // StoredBacklog::complete
    bool needs_opening = false;    // its files do not show its figures
    bool counted = false;          // its figures and ages have been known under this ownership
    bool was_open = false;         // and counted, so that another opening would show nothing new
    std::uint64_t behind_key = 0;  // as last seen while it was open
    std::uint64_t changes = 0;     // counts the events that outdate a read in progress
    Nanos retry_at{0};             // after a failed read or opening
    std::optional<UnixMillis> next_due;  // StoredBacklog::next_due, which outdates `figures`
    // Set until the partition has been closed, and has written its final state.
    std::weak_ptr<delivery::Delivery> opening;
    // As last seen while the partition was open. They replace `oldest` for the ages.
    std::optional<Longest> longest_due, longest_ready;
    FlowRates rates;                         // of that opening
    std::unique_ptr<GrowthHistory> history;  // null until the partition is written to

    bool age_needs_scan() const { return oldest && !oldest->exact && !oldest->remote; }
  };
  struct Read;

  static BacklogFigures figures_of(const storage::OpenPartition& partition);
  static FlowRates::Counts counts_of(const storage::OpenPartition& partition);
  std::shared_ptr<storage::OpenPartition> find_open(const TopicPartition& id,
                                                    const Assignment& row) const;
  const Entry* entry_of(const TopicPartition& id, const Assignment& row) const;
  bool is_counted(const storage::OpenPartition& open, const Assignment& row) const;
  void sample_growth(const storage::OpenPartition& open, const BacklogFigures& figures,
                     Entry& entry) const;
  void count_bytes(const TopicPartition& id, const Topic& topic, PartitionBacklog& found) const;
  void follow_assignments();
  void follow_log_starts();
  void follow_clock();
  Task<void> read_hidden_waits();
  std::optional<Read> prepare_read(const TopicPartition& id, Entry& entry);
  Task<void> read(std::vector<Read> reads, Tail tail);
  void store(const Read& read);
  Task<void> read_closed();
  bool must_open(const TopicPartition& id, const Entry& entry) const;
  Task<void> open_uncounted();
  Task<bool> open_each(std::vector<TopicPartition>& ids, Deadline end);
  Task<void> count_open();
  Task<void> read_open();
  Task<void> read_longest(const TopicPartition& id, Entry& entry, bool only_ready);
  Task<void> scan_closed();
  void date_remote_records();

  Env& env_;
  Nanos clock_offset_ = env_.clock.wall() - env_.clock.boot();  // at the last refresh
  const metastore::Proposer& metastore_;
  const storage::Partitions& partitions_;
  AskAboutFreeing freeing_;  // may be empty
  std::function<bool()> may_open_ = [] { return false; };
  Open open_;
  // The version of the assignments. It is unset until the first refresh.
  std::optional<RaftIndex> followed_;
  std::size_t uncounted_ = 0;  // partitions, after the last refresh
  Nanos pause_{0};             // before the next refresh, if there are any
  metastore::Selection used_{[](const Topic&, const Assignment& a) { return a.used; }};
  // Only refresh() erases entries, so its iterators stay valid while it is suspended.
  std::map<TopicPartition, Entry> entries_;
};

}  // namespace narad::backlog
