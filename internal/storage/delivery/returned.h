#pragma once
// Returned holds the records that are free again behind the first fresh one, and decides whose turn
// it is. A part of LeaseTable. Pure.
//
// Records that came back from a consumer alternate with those that no consumer has seen. Among the
// former, first retries alternate with later ones, which go in rounds.
#include <array>
#include <optional>

#include "internal/storage/delivery/offset_set.h"

namespace narad::delivery {

class Returned {
 public:
  enum class Kind : std::uint8_t { unseen, first_retry, repeated };
  static Kind after(std::uint32_t deliveries) {
    return static_cast<Kind>(std::min<std::uint32_t>(deliveries, 2));
  }

  // REQUIRES: none of the records is here.
  void insert(OffsetRun run, Kind kind) { of(kind).insert(run); }
  void erase(OffsetRun range);

  bool empty() const { return size() == 0; }
  std::uint64_t size() const { return sets_[0].size() + sets_[1].size() + sets_[2].size(); }
  std::optional<Offset> lowest() const;
  // Whether the record is here, and a consumer has had it.
  bool was_seen(Offset offset) const {
    return of(Kind::first_retry).contains(offset) || of(Kind::repeated).contains(offset);
  }
  // Visits every run.
  OffsetSet all() const;

  // Returns the record whose turn it is: one of these, or `fresh`.
  std::optional<Offset> next(std::optional<Offset> fresh) const;
  // Removes the record, if it is here, and passes the turn on.
  void take(Offset offset);
  // Undoes the take() of a record that did not reach a consumer, so that it is next again.
  void put_in_front(Offset offset, Kind kind);

 private:
  OffsetSet& of(Kind kind) { return sets_[static_cast<std::size_t>(kind)]; }
  const OffsetSet& of(Kind kind) const { return sets_[static_cast<std::size_t>(kind)]; }
  std::optional<Offset> next_in_round() const;

  std::array<OffsetSet, 3> sets_;
  bool unseen_is_next_ = false;
  bool repeated_is_next_ = false;
  // The rest of the current round. It has an end, so that newer failures cannot prolong it.
  Offset round_at_{0};
  Offset round_end_{0};
};

}  // namespace narad::delivery
