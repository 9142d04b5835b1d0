#pragma once
// Expiry ends the retention of each record on time, also in a partition that is quiet or closed. It
// remembers when each local log next has something that expires. It then seals the active segment
// if necessary, and has retention delete what has expired. It also gives the present time to files
// that a fast clock has dated in the future. Owned by the node; runs on its event loop.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/storage/partitions/clock_watch.h"
#include "internal/storage/partitions/partitions.h"
#include "internal/storage/partitions/retention.h"

namespace narad::storage {

class Expiry {
 public:
  // The references must outlive this object.
  Expiry(Env& env, Partitions& partitions, metastore::Proposer& metastore, ClockWatch& clock)
      : env_(env), partitions_(partitions), metastore_(metastore), clock_(clock) {}

  Task<void> run(RetentionOptions options);  // until it is cancelled
  // Has every log examined again, because the clock has stepped.
  void look_again() { stepped_ = true; }
  // See PartitionsOptions::segment_is_old.
  bool segment_is_old(const TopicPartition& id, UnixMillis active_since);
  // See PartitionsOptions::expired_below.
  Task<Offset> expired_below(std::shared_ptr<OpenPartition> opening, Assignment row);

 private:
  // No record of the log expires before `due`, while its row and its retention stay the same. A
  // later write cannot make that untrue.
  struct Next {
    RaftIndex row_changed_at{0};
    std::int64_t retention_ms = 0;
    std::int64_t delivered_ms = 0;
    UnixMillis due{0};
  };
  struct Place {
    TopicPartition id;
    Assignment row;
    std::int64_t retention_ms = 0;  // of the files
    std::int64_t delivered_ms = 0;  // at the owner, the topic's retention if it is shorter; else 0
    bool owns_window = false;       // as the owner of a replicated partition that deduplicates
  };
  struct Ages;

  Task<void> start_in_cluster();
  std::vector<Place> find_due(bool closed_too);
  // Returns when to look at the log again.
  Task<Result<UnixMillis>> visit(Place place);
  Task<Result<UnixMillis>> expire_files(Place place);
  // Settles the records that have expired, and whose files are kept for a window or for replay.
  Task<Result<UnixMillis>> end_deliveries(Place place);
  // Settles the stragglers that have expired, and returns when the next one does.
  Task<Result<UnixMillis>> visit_stragglers(Place place);
  // The same for an open partition. It does not suspend.
  UnixMillis expire_stragglers(OpenPartition& open);
  // Stragglers are older than the segments from which the due times come.
  void note_new_stragglers();
  // Leaves out the sealed segments that end at or below `from`. Pass `open` while it is opening.
  Task<Result<Ages>> read_ages(const Place& place, UnixMillis now, Offset from = Offset(0),
                               std::shared_ptr<OpenPartition> open = nullptr);
  Task<Result<void>> redate(const Place& place, std::vector<std::string> paths);
  // Whether `now` is still a safe time for this place, after a suspension.
  bool may_expire_at(const Place& place, UnixMillis now);
  // Returns the end of the grace if the active segment has one, and otherwise seals it.
  Task<Result<std::optional<UnixMillis>>> seal(const Place& place, UnixMillis now);
  std::optional<UnixMillis> grace_of(const OpenPartition& partition,
                                     std::int64_t retention_ms) const;
  void warn_of_grace(const OpenPartition& partition, std::int64_t retention_ms);

  Env& env_;
  Partitions& partitions_;
  metastore::Proposer& metastore_;
  ClockWatch& clock_;
  std::function<bool()> metadata_is_stale_;  // empty until run()
  std::map<TopicPartition, Next> next_;
  bool started_ = false;  // the cluster lets active segments expire
  bool stepped_ = false;
  UnixMillis earliest_{0};                    // of next_
  std::pair<RaftIndex, RaftIndex> versions_;  // of the topics and assignments in next_
  std::set<std::string> named_;               // the topics whose grace has been logged
};

}  // namespace narad::storage
