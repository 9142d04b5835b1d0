#pragma once
// Compares the logs of two copies of a partition by the fingerprints of their records. Pure: the
// caller fetches pages of fingerprints, from a disk (compare_copies.h) or from another node.
//
// A copy *holds* a record only if its log has the same id and an intact record at that offset with
// the same key, payload and commit time. In every other case, including doubt, it *lacks* it.
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "internal/core/model/operations/record_verdict.h"
#include "internal/offline/salvage/record.h"
#include "pkg/base/result.h"

namespace narad::salvage {

// The offsets [first, end) of a copy's log.
struct Extent {
  LogId log{0};  // 0: unknown, and equal to no other
  Offset first{0};
  Offset end{0};
};

// A 128-bit hash of a record's key, payload and commit time.
struct Fingerprint {
  std::uint64_t high = 0;
  std::uint64_t low = 0;
  friend bool operator==(const Fingerprint&, const Fingerprint&) = default;
};
Fingerprint fingerprint(std::string_view key, std::string_view payload, UnixMillis commit_time);

inline constexpr std::size_t kPageRecordsMax = 4096;

// The intact records among the offsets [from, to) of a log. An offset that is not listed could not
// be read.
struct FingerprintPage {
  struct Entry {
    Offset offset{0};
    Fingerprint fingerprint;
  };
  Offset from{0};
  Offset to{0};
  std::vector<Entry> records;  // ascending
  bool covers(Offset offset) const { return from <= offset && offset < to; }
};

// Returns whether `other` can hold the record at all. If so, fetch a page that covers its offset
// and call holds().
bool may_hold(const Extent& other, const Record& record);
bool holds(const Extent& other, const FingerprintPage& page, const Record& record);

// What one copy has at an offset.
enum class Presence : std::uint8_t {
  record,
  unreadable,  // inside its log, but damaged, not copied or not readable
  expired,     // below its first offset: it has expired, or is only in the object store
  absent,      // at or above its end
};
std::string_view to_string(Presence presence);

enum class Verdict : std::uint8_t {
  equal,
  differ,  // both have a record, but the records or the log ids are not the same
  only_a,
  only_b,
  unreadable,  // in at least one copy
};
std::string_view to_string(Verdict verdict);

struct ComparedRange {
  Offset from{0};
  Offset to{0};
  Verdict verdict = Verdict::equal;
  Presence a = Presence::record;
  Presence b = Presence::record;
  // For records of A below the first offset of B, with B as their owner. compare_copies() sets it.
  std::optional<RecordVerdict> judged = {};
  std::uint64_t count() const { return to.minus(from); }
  // Returns whether A has intact records here that B lacks, and has not finished.
  bool b_lacks() const {
    return a == Presence::record && verdict != Verdict::equal && judged != RecordVerdict::finished;
  }
  friend bool operator==(const ComparedRange&, const ComparedRange&) = default;
};

enum class Side : std::uint8_t { a, b };

// Walks over every offset that is in at least one extent. It keeps one page of each side.
//
//   while (auto need = comparison.need()) {
//     NARAD_TRY(comparison.feed(fetch(need->side, need->from)));
//     for (const ComparedRange& range : comparison.take()) ...
//   }
class Comparison {
 public:
  Comparison(Extent a, Extent b);

  struct Need {
    Side side = Side::a;
    Offset from{0};
  };
  // Returns the page that is needed next, or nothing when the comparison is complete.
  std::optional<Need> need() const;
  // Takes the page that need() named. Fails with invalid_argument, and changes nothing, if none is
  // needed, if the page does not cover that offset, or if its records are out of order or range.
  Result<void> feed(FingerprintPage page);
  // Removes and returns the finished ranges. They ascend, and each is as long as possible.
  std::vector<ComparedRange> take();

  void check_invariants() const;

 private:
  struct Input {
    Extent extent;
    FingerprintPage page;
    std::size_t next = 0;  // the first entry of `page` at or above at_
  };
  struct Stretch;
  Stretch stretch(Input& input) const;
  void advance();

  Input a_;
  Input b_;
  Offset at_{0};  // everything below it has been compared
  Offset end_{0};
  std::vector<ComparedRange> ranges_;  // the last one may still grow
};

}  // namespace narad::salvage
