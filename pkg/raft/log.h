#pragma once
// Log is a replica's in-memory Raft log: the entries after a base index, which compaction advances.
// Metadata logs are small, and the owner bounds this one by calling Core::compact.
//
// `stable` is the last entry known to be durable. The core raises it, and truncation lowers it.
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "pkg/raft/types.h"

namespace narad::raft {

class Log {
 public:
  Log(Index base, Term base_term) : base_(base), base_term_(base_term), stable_(base) {}

  Index base() const { return base_; }
  Term base_term() const { return base_term_; }
  Index first() const { return base_.next(); }
  Index last() const { return base_.plus(entries_.size()); }
  Term last_term() const { return entries_.empty() ? base_term_ : entries_.back().term; }
  Index stable() const { return stable_; }
  std::uint64_t bytes() const { return bytes_; }

  // Returns the term at `index`, or nothing if it is outside [base(), last()].
  std::optional<Term> term_at(Index index) const;
  bool matches(Index index, Term term) const { return term_at(index) == term; }
  // Whether a log that ends at (index, term) is at least as up to date as this one (Raft
  // paper 5.4.1).
  bool is_up_to_date(Index index, Term term) const;
  // Returns the highest index at or below `index` whose term is at most `term`, which is the
  // highest at which two logs may agree. Returns base() if there is none above it.
  Index last_at_or_below(Index index, Term term) const;

  // REQUIRES: first() <= index <= last().
  const Entry& at(Index index) const;
  // Returns as many entries of [from, through] as fit in `bytes_max`, but at least one.
  std::vector<Entry> slice(Index from, Index through, std::uint64_t bytes_max) const;

  // REQUIRES: entry.index == last() + 1, its term not below last_term().
  void append(Entry entry);
  // Removes entries at and above `from`. REQUIRES: from > base().
  void truncate_from(Index from);
  void set_stable(Index index);
  // Forgets entries at and below `index`. REQUIRES: index <= stable().
  void compact(Index index);
  // Empties the log and sets its base to (index, term), as after installing a snapshot.
  void reset(Index index, Term term);

 private:
  std::deque<Entry> entries_;
  Index base_;
  Term base_term_;
  Index stable_;
  std::uint64_t bytes_ = 0;
};

}  // namespace narad::raft
