#pragma once
// VerdictOracle knows which message the partition of the scenario "verdicts" has had at each
// offset, and what clients have done with it. It checks what the tools say about copies. Pure.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "internal/core/model/operations/record_verdict.h"

namespace narad::simtest {

class VerdictOracle {
 public:
  using Records = std::map<Offset, std::size_t>;  // the results of sending(), by their offsets

  std::size_t sending() { return sent_++; }
  void accepted(std::size_t number) { accepted_.insert(number); }
  // Call before the ack, which may take effect whatever its response.
  void settling(std::size_t number) { settled_.insert(number); }
  // A fault has destroyed the last copy of the message.
  void destroyed(std::size_t number) { accepted_.erase(number); }
  // The owner has lost the records in [from, to).
  void lost(Offset from, Offset to) {
    freed_.erase(freed_.lower_bound(from), freed_.lower_bound(to));
  }
  // From now on, the log may have had two records at one offset.
  void offsets_reused() { reuses_offsets_ = true; }
  // Whether the owner can mark what it frees. Records without a mark look as if they were lost.
  void set_can_mark(bool can) { can_mark_ = can; }
  // The owner is about to free the records of its log below that offset. `stand_ins` are among
  // `log`.
  void freeing(const Records& log, Offset below, const Records& stand_ins);
  // The verdicts that follow are about an owner whose log begins at `first`.
  void owner_has(Offset first, Records records);

  // Whether the owner has the message at that offset, or had it there until it freed it.
  bool is_owners(Offset offset, std::size_t number) const;
  void check(const std::string& copy, Offset offset, std::size_t number, RecordVerdict verdict);
  // Returns the accepted messages that no client has acked.
  std::vector<std::size_t> unsettled() const;

  void fail(const std::string& why);
  const std::string& violation() const { return violation_; }

 private:
  std::size_t sent_ = 0;
  std::set<std::size_t> accepted_, settled_;
  bool reuses_offsets_ = false;
  bool can_mark_ = true;
  std::set<Offset> unmarked_;
  Records freed_;  // the latest at each offset
  Offset first_{0};
  Records held_;
  std::string violation_;
};

}  // namespace narad::simtest
