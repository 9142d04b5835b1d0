#pragma once
// PassGate lets a loop that repeatedly scans metastore rows skip a pass, if the rows have not
// changed since its last successful pass and that pass was recent. The move runner uses it for
// topics and assignments. Pure.
#include <optional>
#include <utility>

#include "pkg/base/text.h"

namespace narad::metastore {

// `Versions` holds the versions of the scanned rows: Versions of state.h, or some of its fields.
template <class Versions>
class PassGate {
 public:
  // A pass is made at least once every `longest_skip`, even if nothing changes.
  explicit PassGate(Nanos longest_skip) : longest_skip_(longest_skip) {}

  bool may_skip(const Versions& versions, Nanos now) const {
    return seen_ && *seen_ == versions && now - read_at_ < longest_skip_;
  }
  // Records that a pass has read all rows at these versions.
  void passed(Versions versions, Nanos now) {
    seen_ = std::move(versions);
    read_at_ = now;
  }
  // Forces the next pass to run. Call it when a pass failed or was incomplete, or when work that a
  // pass started has ended.
  void reset() { seen_.reset(); }

 private:
  const Nanos longest_skip_;
  std::optional<Versions> seen_;  // by the last successful pass
  Nanos read_at_{0};
};

}  // namespace narad::metastore
