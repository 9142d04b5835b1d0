#pragma once
// Reads the backlog of a closed partition from its files, without opening its log and without
// changing anything. The functions block. If the partition is opened or closed meanwhile, they may
// fail or return outdated figures.
#include <cstdint>
#include <optional>
#include <string>

#include "internal/core/model/clock_setback.h"
#include "internal/core/model/topics/topic.h"
#include "pkg/env/fs.h"
#include "pkg/seglog/view.h"

namespace narad::backlog {

struct BacklogFigures {
  std::uint64_t size_bytes = 0;
  std::uint64_t segments = 0;
  std::uint64_t lag = 0;          // from the lowest unacked offset to the high watermark
  std::uint64_t acked_ahead = 0;  // the part of the lag that is acked
  std::uint64_t dropped = 0;      // the part of the lag that retention deleted before an ack
  std::uint64_t backlog = 0;      // the rest of the lag
  std::uint64_t in_flight = 0;
  Offset first_unacked{0};  // not below the oldest retained record
  std::uint64_t delayed = 0;
  std::uint64_t exhausted = 0;
  // The first unacked record that is not delayed. It is set only when files are read.
  std::optional<Offset> first_due = {};
  std::uint64_t behind_key = 0;      // the files do not show it
  std::uint64_t frontier_bytes = 0;  // the part of `size_bytes` from `first_place` on
  std::uint64_t finished_bytes = 0;  // the part that settled messages take; an estimate
  // The lowest offset that holds an unacked record or its stand-in, and how many follow from it on.
  Offset first_place{0};
  std::uint64_t later_places = 0;
  // The segment with records on both sides of `first_place`, if there is one, and the size of the
  // later ones.
  seglog::SegmentInfo divided = {};
  std::uint64_t later_bytes = 0;
};

// Sets the last six figures from the others. `end` is the high watermark.
void divide_size(BacklogFigures& figures, const seglog::LogView& view, Offset first_place,
                 Offset end);
// Corrects them with the number of bytes that `figures.divided` has below `first_place`.
void correct_division(BacklogFigures& figures, std::uint64_t passed_bytes);

struct StoredBacklog {
  BacklogFigures figures;
  // False if the log was not closed cleanly and its tail was not scanned. The figures may then lack
  // the last commits.
  bool complete = false;
  // When the segment that holds the first due record was last written. That record was
  // committed no later.
  UnixMillis segment_written{0};
  bool first_is_remote = false;        // that record precedes the oldest file
  UnixMillis delayed_until{0};         // of that record, if it had a delay
  std::optional<UnixMillis> next_due;  // when the first of the delayed records becomes ready
  bool has_leases = false;      // only an open partition knows when they end, and who holds them
  bool has_stragglers = false;  // only an open partition knows their ages and their places
  // An open partition may know more: the delays that a crash has kept from being stored, the state
  // that replaces damaged files, what waits behind a key, or the ages after a backoff.
  bool is_approximate = false;
};

// What the states of the messages depend on, besides the files.
struct Counting {
  UnixMillis now{0};
  ClockSetback setback = {};
  std::uint32_t max_deliveries = 0;
  bool ordered = false;
  bool leaves_stragglers = false;  // by the topic's settings
};

enum class Tail : std::uint8_t {
  skip,  // reads only the directory, the stored high watermark and the consumer state
  scan,  // also reads the active segment if the log was not closed cleanly
};

// `start` is where a tiered log begins. Without it, the log begins with its oldest file.
// Errors: those of the file system; data_loss if the directory has no log, or another than `row`
// names.
Result<StoredBacklog> read_stored_backlog(FileSystem& fs, const std::string& directory,
                                          const Assignment& row, std::optional<Offset> start,
                                          Tail tail, const Counting& how = {});

struct RecordTimes {
  UnixMillis committed{0};
  UnixMillis due{0};  // 0 if it was produced without a delay
};

// Returns the times of the first readable record at or above `offset` in the segment that holds
// it, or nullopt if there is none. Reads that segment's frame headers up to the record.
Result<std::optional<RecordTimes>> read_record_times(FileSystem& fs, const std::string& directory,
                                                     Offset offset);

}  // namespace narad::backlog
