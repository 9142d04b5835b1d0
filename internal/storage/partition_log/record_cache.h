#pragma once
// RecordCache is one partition's in-memory read cache. It holds the most recently committed records
// (the tail), a few runs of records read ahead from disk, frames that were read out of order,
// positions to resume disk reads from, and sparse segment indexes. It is given only committed
// records, so it makes no visibility decisions. The Partition owns it and uses it on the loop. It
// does no I/O.
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "internal/core/model/messages/message.h"
#include "internal/core/model/queues/key_scan.h"
#include "internal/storage/partition_log/cache_budget.h"
#include "pkg/seglog/read.h"

namespace narad {

struct LostRecords {
  Offset from{0};
  Offset to{0};  // exclusive
  friend bool operator==(const LostRecords&, const LostRecords&) = default;
};
struct ReadBatch {
  std::vector<StoredRecord> records;  // ascending offsets
  // Offsets whose bytes are damaged or missing. Every read that covers them reports them, and the
  // caller skips them.
  std::vector<LostRecords> lost;
  // Offsets that hold no message: those of stand-ins, and freed ones that have no stand-in.
  std::vector<LostRecords> absent;
  Offset next{0};  // where to continue; each offset in [from, next) is in one of the three
};

struct ReadLimits {
  std::size_t records_max = 1;
  std::size_t bytes_max = 0;  // key and payload; the first record is returned whatever its size
  // Returns stand-ins as records at their own offsets, and a carried record with its carry's time.
  bool as_stored = false;
};

// A range of the log as it is stored. Every offset in [from, next) is in `records` or `lost`.
struct ReadRun {
  Offset from{0};
  Offset next{0};
  std::vector<StoredRecord> records;
  std::vector<LostRecords> lost;
  std::vector<LostRecords> stand_ins;  // the offsets of those among `records`
  std::size_t bytes = 0;               // approximate memory use
};
// Returns the part of `run` that starts at `from`, within `limits`.
// REQUIRES: run.from <= from < run.next.
ReadBatch take_from(const ReadRun& run, Offset from, const ReadLimits& limits);

class RecordCache final : public CacheBudget::Client {
 public:
  struct Limits {
    std::size_t tail_bytes_max;
    std::size_t tail_records_max;
    std::size_t index_bytes_max;
  };
  RecordCache(std::shared_ptr<CacheBudget> budget, Limits limits);
  ~RecordCache() override;

  // Adds a record to the tail. Offsets must be consecutive. A stand-in has no message.
  void append(Offset offset, UnixMillis commit_time, MessagePtr message);
  // Charges the appended records to the budget and trims the tail. Call it once per group commit,
  // because it may evict.
  void charge_appended();
  void add_run(std::shared_ptr<const ReadRun> run);
  // The same for a single frame that was read out of order. Many more of those are kept.
  void add_frame(std::shared_ptr<const ReadRun> run);
  // Returns the records from `from` onwards, or nullopt if that offset is not cached.
  std::optional<ReadBatch> find(Offset from, const ReadLimits& limits);

  // Adds the records of the tail from scan.end() up to `end`, if it has the first of them.
  void scan_tail(KeyScan& scan, Offset end) const;

  void remember(const seglog::ReadPosition& position);
  std::optional<seglog::ReadPosition> position_for(Offset offset) const;
  void keep_index(seglog::SegmentIndexPtr index);
  seglog::SegmentIndexPtr index_for(Offset segment);

  std::size_t bytes() const { return bytes_; }
  void clear();
  bool evict() override;

 private:
  struct TailEntry {
    Offset offset{0};
    UnixMillis commit_time{0};
    MessagePtr message;
  };
  using Runs = std::list<std::shared_ptr<const ReadRun>>;
  static std::size_t cost(const TailEntry& entry);
  void release(std::size_t bytes);
  void drop_tail_front();
  void drop_frame(Runs::iterator frame);
  ReadBatch from_tail(Offset from, const ReadLimits& limits) const;

  std::shared_ptr<CacheBudget> budget_;
  Limits limits_;
  std::deque<TailEntry> tail_;
  std::size_t tail_bytes_ = 0;
  std::size_t uncharged_ = 0;  // bytes appended since charge_appended()
  Runs runs_;                  // most recently used first
  Runs frames_;                // likewise
  std::map<Offset, Runs::iterator> frames_by_end_;
  std::size_t frame_bytes_ = 0;
  std::deque<seglog::ReadPosition> positions_;  // newest first
  std::list<seglog::SegmentIndexPtr> indexes_;  // most recently used first
  std::size_t bytes_ = 0;                       // charged to the budget
};

}  // namespace narad
