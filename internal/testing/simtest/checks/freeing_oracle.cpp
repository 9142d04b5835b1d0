#include "internal/testing/simtest/checks/freeing_oracle.h"

#include <algorithm>
#include <utility>

#include "pkg/base/text.h"

namespace narad::simtest {
namespace {

// Times are rounded to milliseconds, and a carry keeps a due time that is a second off.
constexpr Nanos kFreeingTimeError = std::chrono::milliseconds(1'100);

}  // namespace

std::size_t FreeingOracle::sending(std::string topic, Nanos due) {
  messages_.push_back({std::move(topic), now_, due, due});
  return messages_.size() - 1;
}

void FreeingOracle::settling(const std::string& topic, std::size_t number) {
  messages_.at(number).settled_in.insert(topic);
}

void FreeingOracle::rescheduling(std::size_t number, Nanos due) {
  messages_.at(number).due = std::min(messages_.at(number).due, due);
}

void FreeingOracle::purging(const std::string& topic, Nanos until) { purged_until_[topic] = until; }

void FreeingOracle::copied(const std::string& topic, std::size_t number, bool dead_letter) {
  Message& message = messages_.at(number);
  if (dead_letter) {
    message.settled_in.insert(message.topic);
  } else {
    message.copied_to.insert(topic);
  }
}

void FreeingOracle::waits(std::size_t number, Nanos asked, Nanos wait) {
  const Message& message = messages_.at(number);
  if (message.removed_at < asked) fail(cat("message ", number, " is there after its deletion"));
  if (now_ + wait + kFreeingTimeError < message.due)
    fail(cat("message ", number, " is due ", format_duration(message.due - now_ - wait), " early"));
}

bool FreeingOracle::may_be_settled(const std::string& topic, const Message& message) const {
  const auto purged = purged_until_.find(topic);
  return message.settled_in.contains(topic) ||
         (purged != purged_until_.end() && message.sent_at <= purged->second);
}

void FreeingOracle::freeing(const std::string& topic, const Rules& rules,
                            const std::vector<Record>& log, Offset below) {
  std::set<std::size_t> carried;
  for (const Record& record : log) {
    if (record.carried_from && record.offset >= below && record.offset < rules.copies_below)
      carried.insert(record.number);
  }
  for (const Record& record : log) {
    if (record.offset >= below) break;
    const Message& message = messages_.at(record.number);
    const std::string what = cat("message ", record.number, " at ", topic, ':', record.offset);
    const bool handed_on = rules.fanout_only && was_copied(record.number);
    if (!handed_on && !may_be_settled(topic, message) && !carried.contains(record.number))
      fail(cat(what, " is freed, but nobody has settled it"));
    if (record.age + kFreeingTimeError < rules.kept)
      fail(cat(what, " is freed after only ", format_duration(record.age)));
    for (const auto& [child, attached] : rules.children) {
      if (record.carried_from.value_or(record.offset) >= attached &&
          !message.copied_to.contains(child))
        fail(cat(what, " is freed, but ", child, " lacks it"));
    }
  }
}

std::vector<std::size_t> FreeingOracle::unsettled(const std::string& topic) const {
  std::vector<std::size_t> numbers;
  for (std::size_t n = 0; n < messages_.size(); ++n) {
    const Message& message = messages_[n];
    const bool has_it =
        message.topic == topic ? message.accepted : message.copied_to.contains(topic);
    if (has_it && !may_be_settled(topic, message)) numbers.push_back(n);
  }
  return numbers;
}

void FreeingOracle::fail(const std::string& why) {
  if (violation_.empty()) violation_ = cat("at ", format_duration(now_), ", ", why);
}

}  // namespace narad::simtest
