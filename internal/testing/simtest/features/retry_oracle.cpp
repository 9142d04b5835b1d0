#include "internal/testing/simtest/features/retry_oracle.h"

namespace narad::simtest {

std::string RetryOracle::key_of(std::uint64_t id) {
  if (id % 7 == 0) return {};
  return cat(id % 7 == 1 ? std::string("\xff\0", 2) : std::string("k"), id % 5);
}

void RetryOracle::sent(std::uint64_t id, const std::string& topic) {
  messages_[id] = Tracked{topic, ++now_};
}

std::uint64_t RetryOracle::consume_began(const std::string& topic) {
  unanswered_[++now_] = Call{topic, std::nullopt};
  return now_;
}

void RetryOracle::consume_ended(std::uint64_t call, bool all_seen) {
  if (all_seen) {
    unanswered_.erase(call);
  } else {
    unanswered_.at(call).ended_at = ++now_;
  }
}

std::uint64_t RetryOracle::deliveries_at_most(const Tracked& message) const {
  std::uint64_t deliveries = message.deliveries;
  for (const auto& [id, call] : unanswered_) {
    if (call.topic == message.topic && call.ended_at.value_or(now_) >= message.sent_at) {
      ++deliveries;
    }
  }
  return deliveries;
}

void RetryOracle::delivered(const LogName& log, const StoredRecord& record, std::uint32_t count,
                            std::optional<std::uint64_t> tenure) {
  const auto at = messages_.find(Oracle::id_of(record.payload).value_or(0));
  if (at == messages_.end()) return;  // the Oracle reports it
  Tracked& message = at->second;
  const auto report = [&](const std::string& what) {
    oracle_.violation(cat("message ", at->first, " at ", to_string(log.partition), " offset ",
                          record.offset, " has delivery count ", count, what));
  };
  if (count < 1 || count > max_deliveries_) report(cat(", and the limit is ", max_deliveries_));
  // The call that brought this delivery has not ended, so it is counted as a possible one.
  if (const std::uint64_t most = deliveries_at_most(message); count > most) {
    report(cat(", but had at most ", most, " deliveries"));
  }
  ++message.deliveries;
  // Counts that never repeat and never exceed the limit also bound the number of failures.
  const bool repeated = tenure && used_up_.contains({log, record.offset, count, *tenure});
  const bool may_fall = disks_fail_ || crashed_at_ > message.sent_at || oracle_.contested(log);
  // A late revocation lowers a count, but not below what clients have seen.
  if (repeated && !may_fall && count < message.deliveries)
    report(" for the second time, without a crash");
}

void RetryOracle::reported_as_acked(std::uint64_t id) {
  if (messages_.at(id).acks > 0) return;
  oracle_.violation(cat("message ", id, " is reported as acked, but no consumer acked it"));
}

void RetryOracle::check_dead_letter(std::uint64_t id, const StoredRecord& record) {
  oracle_.dead_lettered(id);
  if (record.key != key_of(id)) {
    oracle_.violation(cat("the dead letter of message ", id, " has another key"));
  }
  if (const std::uint64_t most = deliveries_at_most(messages_.at(id)); most < max_deliveries_) {
    oracle_.violation(cat("message ", id, " was dead-lettered after at most ", most, " of ",
                          max_deliveries_, " deliveries"));
  }
}

RetryOracle::Totals RetryOracle::check_read_back() {
  Totals totals;
  std::set<std::uint64_t> found;
  for (const auto& [log, records] : dead_letters_) {
    for (const StoredRecord& record : records) {
      const std::uint64_t id = Oracle::id_of(record.payload).value_or(0);
      if (!messages_.contains(id)) continue;  // the Oracle reports it
      check_dead_letter(id, record);
      ++(found.insert(id).second ? totals.dead_letters : totals.duplicates);
    }
  }
  for (const auto& [id, message] : messages_) {
    if (found.contains(id) || message.acks > 0 || !oracle_.was_accepted(id)) continue;
    const auto is_contested = [this](const LogName& log) { return oracle_.contested(log); };
    if (std::ranges::any_of(message.consumed_from, is_contested)) continue;
    oracle_.violation(
        cat("message ", id, " of ", message.topic, " is neither acked nor dead-lettered"));
  }
  return totals;
}

}  // namespace narad::simtest
