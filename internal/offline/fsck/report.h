#pragma once
// The findings of a check, and their rendering as text and JSON. Pure: does no I/O.
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/offline/fsck/codes.h"
#include "internal/offline/fsck/copy.h"
#include "pkg/base/error.h"

namespace narad::fsck {

// Result bits, as in fsck(8). The exit status of `narad fsck` is their bitwise OR.
inline constexpr int kClean = 0;
inline constexpr int kRepaired = 1;   // `--repair` changed something
inline constexpr int kProblems = 4;   // problems remain on the disk
inline constexpr int kUnchecked = 8;  // something could not be checked: never "clean"
inline constexpr int kUsage = 16;
inline constexpr int kInterrupted = 32;

// The most findings of one kind that a report keeps about one path. The rest are only counted.
inline constexpr std::size_t kFindingsPerPathMax = 100;

enum class Kind : std::uint8_t {
  note,       // informational, such as an incomplete tail that the next start truncates
  problem,    // damaged, missing or contradictory
  unchecked,  // could not be checked, so nothing is known about it
};
std::string_view to_string(Kind kind);

struct Finding {
  Finding(Kind k, Code c, std::string w, std::string t)
      : kind(k), code(c), where(std::move(w)), what(std::move(t)) {}

  Kind kind;
  Code code;
  bool in_copy = false;           // concerns a staged or quarantined copy, which no node serves
  std::string where;              // a path
  std::string what;               // a sentence without its full stop
  std::string remedy;             // what can be done; may be empty
  std::optional<Span> bytes;      // of the file `where`
  std::optional<Span> offsets;    // of the partition
  std::optional<Span> sequences;  // of the ingress WAL
};

struct Counters {
  std::uint64_t files = 0;
  std::uint64_t bytes_read = 0;
  std::uint64_t topics = 0;
  std::uint64_t partitions = 0;
  std::uint64_t segments = 0;          // of partitions
  std::uint64_t segments_resumed = 0;  // of them, verified by an earlier run and not read again
  std::uint64_t remote_segments = 0;   // of tiered partitions; each partition counts once
  std::uint64_t remote_bytes = 0;
  std::uint64_t objects = 0;  // that were checked in the object store
  std::uint64_t wal_segments = 0;
  std::uint64_t wal_records = 0;          // intact
  std::uint64_t wal_records_pending = 0;  // intact and not yet dispatched
  std::uint64_t mirror_files = 0;
  std::uint64_t mirror_records = 0;  // intact; one that is stored twice counts twice
};

class Report {
 public:
  // Each returns the new finding, for adding spans and a remedy. It is valid until the next is
  // added.
  Finding& add(Finding finding);
  Finding& note(Code code, std::string where, std::string what);
  Finding& problem(Code code, std::string where, std::string what);
  Finding& unchecked(Code code, std::string where, std::string what);
  // `where` could not be checked because of `error`.
  Finding& unchecked(std::string where, const Error& error);
  // Appends the findings and copies of `other`, and adds its counters.
  void merge(Report other);
  // Calls `change` on each finding. REQUIRES: it leaves the kind and the code as they are.
  void edit(const std::function<void(Finding&)>& change);
  // Calls `is_harmless` on each problem, and makes it a note if that returns true.
  void turn_into_notes(const std::function<bool(Finding&)>& is_harmless);

  Counters counters;
  std::vector<Copy> copies;
  bool repaired = false;
  bool interrupted = false;
  const std::vector<Finding>& findings() const { return findings_; }
  // Includes the findings that were omitted.
  std::size_t count(Kind kind) const { return counts_[static_cast<std::size_t>(kind)]; }
  // Whether any problem is damage or a contradiction, as opposed to the state of a copy.
  bool damaged() const { return damaged_; }
  // Returns the result bits above.
  int result() const;

  // Returns one paragraph per copy, one per finding, and a summary that ends with the result.
  // Control characters in paths and in text from files are escaped.
  std::string text() const;
  // Returns one JSON document (format version 1) on one line, without a trailing newline. The
  // members are listed in docs/operate/fsck.md.
  std::string json() const;

 private:
  struct PathCount {
    std::size_t seen = 0;
    std::size_t summary = 0;  // index of the finding that counts the omitted ones
  };
  std::string verdict() const;

  std::vector<Finding> findings_;
  std::map<std::pair<std::string, Kind>, PathCount> per_path_;
  std::optional<Finding> omitted_;  // the last finding, if it was not kept
  std::size_t counts_[3] = {};
  bool damaged_ = false;
};

}  // namespace narad::fsck
