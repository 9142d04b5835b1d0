#pragma once
// The output of `narad fsck diff` and `narad fsck salvage`, as text and as JSON. Paths and other
// text from files are escaped.
#include <cstdint>
#include <string>
#include <vector>

#include "internal/offline/salvage/selection.h"
#include "pkg/base/quoting.h"

namespace narad::cli {

// Renders a comparison piece by piece, so that no list of ranges is kept. The copies must outlive
// the view.
class DiffView {
 public:
  DiffView(const salvage::Copy& a, const salvage::Copy& b, bool json) : a_(a), b_(b), json_(json) {}

  std::string head() const;
  std::string range(const salvage::ComparedRange& range);
  // `complete` is false if the comparison was interrupted.
  std::string tail(bool complete) const;
  int status(bool complete) const;

 private:
  std::uint64_t count(salvage::Verdict verdict) const {
    return counts_[static_cast<std::size_t>(verdict)];
  }

  const salvage::Copy& a_;
  const salvage::Copy& b_;
  bool json_;
  bool first_range_ = true;
  std::uint64_t counts_[5] = {};  // offsets, by verdict
  std::uint64_t a_lacks_ = 0;
  std::uint64_t b_lacks_ = 0;
};

// What one run of `narad fsck salvage` did.
struct SalvageReport {
  static constexpr std::size_t kGapsMax = 1000;

  bool wal = false;
  bool produce = false;
  std::string destination;      // the file, or the topic
  bool may_have_window = true;  // false if the topic is known not to deduplicate
  bool restores = false;        // the broker is asked not to check the records
  std::string progress_file;
  salvage::Tally tally;
  std::vector<salvage::Gap> gaps;  // the first kGapsMax
  std::uint64_t records = 0;       // written or sent by this run
  std::uint64_t bytes = 0;         // written
  std::uint64_t sent_earlier = 0;
  std::uint64_t refused = 0;            // including those of earlier runs
  std::uint64_t possibly_repeated = 0;  // sent again after an attempt with an unknown outcome
  std::uint64_t duplicates = 0;         // sent by this run, and dropped by the topic's window
  bool complete = false;                // every selected record has been handled
  int failure = 0;                      // fsck's status bits for whatever ended the run early

  int status() const;
  std::string text() const;
  std::string json() const;
};

}  // namespace narad::cli
