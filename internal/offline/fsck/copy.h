#pragma once
// What a report says about one copy of a partition. Pure values.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"

namespace narad::json {
class Writer;
}

namespace narad::fsck {

// [from, to).
struct Span {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  friend bool operator==(const Span&, const Span&) = default;
};

enum class CopyKind : std::uint8_t {
  partition,  // an ordinary partition directory
  stale,      // at a partition's path, on a disk that does not own the partition
  installed,  // at a partition's path, where a move put it; the flip is not applied
  incoming,   // at a partition's path, on the disk of its node that a replica is moving to
  staging,    // the staging directory of a move
  quarantined_partition,  // a partition directory
  quarantined_staging,    // a staging directory
  quarantined_topic,      // one partition of a quarantined topic directory
};
std::string_view to_string(CopyKind kind);
constexpr bool is_quarantined(CopyKind kind) { return kind >= CopyKind::quarantined_partition; }
constexpr bool is_staged(CopyKind kind) {
  return kind == CopyKind::staging || kind == CopyKind::quarantined_staging;
}

// The move that a staged copy was made for, from staging.json.
struct CopyMove {
  RaftIndex id{0};
  std::string source;
  std::optional<std::uint64_t> records_expected;  // unknown if the source was never reached
};

enum class ReceiptState : std::uint8_t { matches, differs, not_checked };

// The move marker and its receipt.
struct CopyMarker {
  RaftIndex move_id{0};
  std::string source;
  std::string destination;
  bool force_promoted = false;
  Offset promoted_hwm{0};
  UnixMillis installed_at{0};
  Span receipt_offsets;
  std::uint64_t receipt_bytes = 0;
  ReceiptState receipt = ReceiptState::not_checked;
  std::string receipt_why;  // why it differs or was not checked
};

// The records of a copy that the partition's owner lacks.
struct Stranded {
  std::uint64_t records = 0;
  std::vector<Span> offsets;  // ascending; only the first ranges if there are many
  std::string against;        // the owner's copy; empty: the figures are from the quarantine note
};

// The segments in the object store, according to the copy's `remote.list`.
struct CopyRemote {
  Span offsets;
  std::uint64_t segments = 0;
  std::uint64_t bytes = 0;
};

struct Copy {
  std::string path;
  CopyKind kind = CopyKind::partition;
  // Each of these is empty if nothing in or around the directory gives it.
  std::string node;
  std::string topic;
  std::optional<PartitionId> partition;
  std::optional<Incarnation> incarnation;
  std::optional<LogId> log;
  bool replicated = false;  // its log has epoch markers, or a metastore lists it as a replica

  std::string why;  // it was quarantined
  std::optional<UnixMillis> quarantined_at;

  bool read_whole = false;  // otherwise the next five are lower bounds
  Offset first_offset{0};
  Offset end_offset{0};         // one past the last intact record
  std::uint64_t records = 0;    // intact
  std::uint64_t bytes = 0;      // of segments
  std::uint64_t cut_bytes = 0;  // of files that recovery took out of the log
  Offset committed_end{0};      // as far as the `hwm` file or the acks prove

  std::optional<Offset> consumer_position;  // every record below it is acked
  std::uint64_t acked_ahead = 0;            // acked records above that position
  std::optional<CopyRemote> remote;
  std::optional<CopyMove> move;
  std::optional<CopyMarker> marker;
  std::optional<Stranded> stranded;  // empty: not known
  std::string salvaged;              // describes the completed salvage that is on record, if any
  std::string next_command;          // empty if nothing needs to be done

  // Whether this is a staged copy that lacks records of its source.
  bool unfinished() const {
    return is_staged(kind) &&
           (!move || !move->records_expected || records < *move->records_expected);
  }
};

// Returns "offset 7" or "offsets 7 to 9".
std::string describe(std::string_view unit, Span span);
void write_json(json::Writer& out, Span span);

// Returns "601 records", or for a staged copy "601 of 4,001 records".
std::string describe_records(const Copy& copy);
// Returns the paragraph of the text report, and writes the element of `copies` in the JSON report.
std::string describe(const Copy& copy);
void write_json(json::Writer& out, const Copy& copy);

}  // namespace narad::fsck
