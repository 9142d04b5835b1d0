#include "internal/testing/simtest/features/queue_oracle.h"

namespace narad::simtest {

void QueueOracle::sent(std::uint64_t id, const Message& message) {
  Tracked& tracked = messages_[id] = {message, tick()};
  tracked.message.payload = {};
  // check_settled() takes the place of the Oracle's check that it was delivered.
  oracle_.dead_lettered(id);
  if (message.topic == kRedrivenTopic) oracle_.may_repeat(message.payload, 1000);
}

void QueueOracle::seen(const LogName& log, const StoredRecord& record) {
  const auto at = messages_.find(Oracle::id_of(record.payload).value_or(0));
  if (at == messages_.end()) return;
  const Message& sent = at->second.message;
  const MessageAttributes attributes = decode_attributes(record.attributes);
  const auto report = [&](std::string_view what) {
    oracle_.violation(cat("message ", at->first, " at ", to_string(log.partition), " offset ",
                          record.offset, " ", what));
  };
  if (record.id != sent.id) report("has another id");
  if (attributes.headers != decode_attributes(sent.attributes).headers) report("has other headers");
  const bool has_origin = attributes.origins.size() == 1 &&
                          attributes.origins[0].topic == sent.topic &&
                          attributes.origins[0].produced_at == sent.accepted_at;
  if (has_origin != (log.partition.topic == kRedriveSource)) report("has the wrong origin");
}

void QueueOracle::delivered(const LogName& log, const StoredRecord& record, std::uint64_t asked,
                            UnixMillis latest) {
  oracle_.seen(log, record);
  seen(log, record);
  const auto at = messages_.find(Oracle::id_of(record.payload).value_or(0));
  if (at == messages_.end()) return;
  const Tracked& tracked = at->second;
  const auto due = due_time(tracked.message.attributes, record.commit_time);
  if (due && latest < *due && !is_returned(record.attributes) && !tracked.rescheduled) {
    oracle_.violation(cat("message ", at->first, " was delivered ", due->minus(latest),
                          " ms before its delay had passed"));
  }
  // A force-promote gives up the former owner's last changes.
  if (log.partition.topic != kPurgedTopic || oracle_.contested(log)) return;
  if (tracked.deleted_at < asked)
    oracle_.violation(cat("message ", at->first, " was delivered after it was deleted"));
  if (tracked.rescheduled_at < asked && latest < tracked.new_due)
    oracle_.violation(cat("message ", at->first, " was delivered ", tracked.new_due.minus(latest),
                          " ms before its new due time"));
  for (auto purge = purges_.upper_bound(tracked.accepted_at); purge != purges_.end(); ++purge) {
    if (purge->second > asked) continue;
    return oracle_.violation(cat("message ", at->first, " was delivered after it was purged"));
  }
}

void QueueOracle::ack_sent(const StoredRecord& record) {
  const auto at = messages_.find(Oracle::id_of(record.payload).value_or(0));
  if (at != messages_.end()) at->second.acked = true;
}

std::uint64_t QueueOracle::pick(std::uint64_t dice) const {
  for (auto at = messages_.rbegin(); at != messages_.rend(); ++at) {
    if (at->second.message.topic == kPurgedTopic && at->second.accepted_at != kNever && dice-- == 0)
      return at->first;
  }
  return 0;
}

void QueueOracle::deleted(std::uint64_t id) {
  Tracked& tracked = messages_.at(id);
  tracked.deleted_at = std::min(tracked.deleted_at, tick());
}

void QueueOracle::rescheduled(std::uint64_t id, UnixMillis due) {
  messages_.at(id).rescheduled_at = tick();
  messages_.at(id).new_due = due;
}

void QueueOracle::not_found(std::uint64_t id) {
  const Tracked& tracked = messages_.at(id);
  const Message& sent = tracked.message;
  if (tracked.acked || purges_running_ > 0 || tracked.sent_at < last_purge_ended_ ||
      oracle_.contested({{sent.topic, sent.partition}, sent.incarnation}))
    return;
  oracle_.violation(cat("message ", id, " is not settled, but a search says that it is gone"));
}

void QueueOracle::purge_ended(std::uint64_t began, bool succeeded) {
  --purges_running_;
  last_purge_ended_ = tick();
  if (succeeded) purges_[began] = last_purge_ended_;
}

void QueueOracle::check_settled() {
  for (const auto& [id, tracked] : messages_) {
    const bool may_be_purged =
        tracked.message.topic == kPurgedTopic && tracked.sent_at < last_purge_ended_;
    if (tracked.accepted_at == kNever || tracked.acked || may_be_purged) continue;
    oracle_.violation(
        cat("message ", id, " of ", tracked.message.topic, " was neither acked nor purged"));
  }
}

}  // namespace narad::simtest
