#pragma once
// PossibleDuplicates counts the records of one commit that may end up stored twice. No node knows
// whether they are, so the count is an upper bound. It lives as long as the commit, and reports
// when it is destroyed, because a cancelled commit may be stored too.
#include <functional>
#include <string_view>

#include "internal/core/model/messages/message.h"
#include "internal/messages/interface/broker.h"

namespace narad::broker {

class PossibleDuplicates {
 public:
  using Observer = std::function<void(std::string_view cause, std::uint64_t records)>;
  static constexpr std::string_view kMirror = "mirror", kReroute = "reroute", kRetry = "retry";

  // `observer` may be empty, and outlives this.
  PossibleDuplicates(const Observer& observer, const Topic& topic, const CommitBatch& batch)
      : observer_(observer), cause_(cause_of(topic, batch)), records_(batch.records.size()) {}
  PossibleDuplicates(const PossibleDuplicates&) = delete;
  ~PossibleDuplicates() {
    if (observer_ && !cause_.empty() && records_ != 0) observer_(cause_, records_);
  }

  // Whether the partition would store the batch again if the same commit were repeated.
  static bool is_stored_again(const Topic& topic, const CommitBatch& batch) {
    return batch.origin == OriginId(0) && !topic.ordering.deduplicates();
  }

  void on_outcome(const Result<CommitOutcome>& outcome) {
    if (outcome) {
      records_ = cause_ == kRetry ? 0 : outcome.value().appended;
      return;
    }
    const Error& error = outcome.error();
    const bool unanswered = error.code() == Errc::unreachable && !error.has(kNotSent);
    if (!unanswered && error.code() != Errc::unknown_outcome) records_ = 0;
  }

 private:
  // Returns an empty string if the partition recognises the records when they come again.
  static std::string_view cause_of(const Topic& topic, const CommitBatch& batch) {
    if (batch.rerouted) return kReroute;
    if (batch.keeps_mark) return kMirror;
    return is_stored_again(topic, batch) ? kRetry : std::string_view();
  }

  const Observer& observer_;
  const std::string_view cause_;
  std::uint64_t records_;
};

}  // namespace narad::broker
