#pragma once
// Gathers the facts about a local replica for the rules of freeing. It opens no partition, and
// changes nothing. Runs on the node's loop, and reads files in blocking jobs.
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "internal/cluster/metastore/state.h"
#include "internal/messages/freeing/rules.h"
#include "internal/messages/freeing/steady_ages.h"
#include "internal/storage/partitions/clock_watch.h"
#include "internal/storage/partitions/partitions.h"

namespace narad::freeing {

struct Survey {
  LogFacts log;
  // The partition that the facts come from, or null if they come from its files.
  std::shared_ptr<storage::OpenPartition> owned;
  std::set<Offset> marks;       // of unreadable records, including those that are not stored yet
  std::uint64_t volume = 0;     // FileStat::volume
  std::uint64_t available = 0;  // bytes on it
  std::uint64_t spare = UINT64_MAX;  // Terms::spare
  std::string directory;
};

// Returns what the topic's settings allow at this moment. `gain_min` is the lowest of the node's
// and the topic's.
Terms terms_of(const Topic& topic, storage::ClockWatch& clock, std::uint64_t gain_min);
// Adds what the ages of one replica prove. `now` is the steady clock's time.
Terms with_ages(Terms terms, const Topic& topic, const SteadyAges& ages, Nanos now);

// Returns what the owner may treat as settled, by place. REQUIRES: `settled` is from that
// partition.
delivery::ConsumerPositions places_in(Partition& log, const delivery::ConsumerPositions& settled);

// With `deleting`, the segments that these terms would free get their ages as retention finds them.
// Errors: those of the file system, and unavailable if the disk cannot be used.
Task<Result<Survey>> survey(Env& env, storage::Partitions& partitions, metastore::ViewPtr view,
                            TopicPartition id, std::optional<Terms> deleting);

// Reads the segment's frames as far as it has settled records or cuts_of(log), and returns their
// sizes. Errors: those of the file system, and data_loss if the file has no valid beginning.
Task<Result<std::vector<Piece>>> measure_segment(Env& env, const Survey& found,
                                                 seglog::SegmentInfo segment);

// Reads a sealed segment in several jobs, and returns its first record that cannot be read even
// after a repair. Errors: those of the repair, and those of the file system that do not come from
// the segment's file.
Task<Result<std::optional<Offset>>> find_unreadable(Env& env, std::shared_ptr<Partition> log,
                                                    seglog::SegmentInfo segment);

}  // namespace narad::freeing
