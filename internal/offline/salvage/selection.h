#pragma once
// Chooses the records that `narad fsck salvage` returns from a partition copy, a WAL or a mirror.
// Blocking and read-only.
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "internal/offline/salvage/compare_copies.h"
#include "internal/offline/salvage/wal_reader.h"

namespace narad::salvage {

// A directory that holds records. Exactly one of the two members is set.
struct Source {
  std::optional<Copy> copy;
  std::optional<Wal> wal;  // or a mirror

  const std::string& directory() const { return copy ? copy->directory : wal->directory; }
  const std::vector<std::string>& remarks() const { return copy ? copy->remarks : wal->remarks; }
  std::string_view unit() const { return copy ? "offset" : "sequence"; }
};

// `directory` may also be a segment that was downloaded from the object store, or hold such files.
// Fails like describe_copy(). For a data or topic directory, the error says what to name instead.
Result<Source> describe_source(FileSystem& fs, const std::string& directory,
                               LogId log_hint = LogId(0));

// Like describe_source(), but also fails with invalid_argument for a WAL.
Result<Copy> describe_partition(FileSystem& fs, const std::string& directory,
                                LogId log_hint = LogId(0));

struct SelectionOptions {
  std::optional<Copy> against{};  // leave out the records that this copy holds or has finished
  // Leave out the records that the copy's own consumers have acked and its children have got, or
  // that a WAL has dispatched.
  bool unacked = false;
  std::string topic{};                       // for a WAL: leave out other topics, if not empty
  std::function<void(const Gap&)> on_gap{};  // called for each gap that may affect the selection
  std::function<bool()> stop{};              // asked before each record; true ends the selection
  // If set, offsets before a copy's first segment are a gap unless retention explains them.
  std::optional<UnixMillis> now{};
};

struct Tally {
  std::uint64_t selected = 0;
  // Records that were left out, counted under the first reason that applies.
  std::uint64_t other_topics = 0;
  std::uint64_t acked = 0;
  std::uint64_t held = 0;
  // Selected records that may well have been delivered already.
  std::uint64_t selected_acked = 0;
  std::uint64_t selected_detached = 0;
  // Below the first offset of the other copy: expired there, or only in the object store.
  std::uint64_t selected_expired = 0;
  // For a WAL: whether the selected records belong to several incarnations of their topic.
  bool mixed_incarnations = false;
  // Gaps that may hide records.
  std::uint64_t damaged_gaps = 0;
  std::uint64_t unreadable_gaps = 0;
};

class Selection {
 public:
  // `fs` must outlive the selection.
  Selection(FileSystem& fs, Source source, SelectionOptions options);

  // Returns the next selected record, or nothing at the end and after a stop.
  std::optional<Record> next();
  const Tally& tally() const { return tally_; }

 private:
  bool is_acked(const Record& record) const;
  bool select(const Record& record);
  void count(const Gap& gap);
  void count_missing_segments(const Copy& copy);

  const Source source_;
  const SelectionOptions options_;
  std::unique_ptr<Reader> reader_;
  std::optional<OwnerFiles> against_;
  std::optional<Incarnation> incarnation_;  // of the last selected record
  Tally tally_;
};

// Counts the records of each topic in a WAL. `options.topic` and `options.on_gap` are ignored.
std::map<std::string, std::uint64_t> count_topics(FileSystem& fs, const Source& source,
                                                  SelectionOptions options);

}  // namespace narad::salvage
