#include "internal/cluster/metastore/rules/retry_rules.h"

#include <deque>
#include <map>

#include "pkg/base/assert.h"
#include "pkg/base/text.h"
#include "pkg/reasons/reasons.h"

namespace narad::metastore {
namespace {

// Searches the links that lead on from `from` for the topic named `to`. Returns the shortest path
// as text, such as "a -> b -> c", or an empty string if there is none.
std::string path_between(const State& state, const Topic& from, const std::string& to) {
  std::map<std::string_view, std::string_view> reached_from;
  for (std::deque<const Topic*> queue{&from}; !queue.empty(); queue.pop_front()) {
    const Topic& topic = *queue.front();
    const auto follow = [&](const std::string& name) {
      if (!reached_from.emplace(name, topic.name).second) return;
      if (const TopicRow* row = state.topics.find(name)) queue.push_back(&row->topic);
    };
    if (topic.dead_letter_incarnation != Incarnation(0)) follow(topic.dead_letter_topic);
    for (const std::string& child : topic.children) follow(child);
    if (!reached_from.contains(to)) continue;
    std::string path = to;
    std::string_view step = to;
    do {
      step = reached_from.at(step);
      path.insert(0, cat(step, " -> "));
    } while (step != from.name);
    return path;
  }
  return {};
}

// Returns conflict if a link from `from` to `to` would close a cycle.
Result<void> check_no_cycle(const State& state, const Topic& from, const Topic& to) {
  const std::string back = path_between(state, to, from.name);
  if (back.empty()) return ok();
  return Error(Errc::conflict,
               cat("dead letters and fan-out would send a message round the cycle ", from.name,
                   " -> ", back, ": remove one of these links, or use another topic"));
}

Result<void> bind_target(const State& state, const std::string& name, Topic& topic) {
  if (auto valid = validate_topic_name(name); !valid) {
    return valid.error().with_context("dead_letter_topic");
  }
  if (name == topic.name) return bad_input("a topic cannot be its own dead-letter topic");
  const TopicRow* target = state.topics.find(name);
  if (target == nullptr) {
    return bad_input(cat("the dead-letter topic ", name, " does not exist: create it first"))
        .with_reason(reasons::kNoDeadLetterTopic);
  }
  if (target->topic.fanout_delay_ms != 0) {
    return Error(Errc::conflict,
                 cat(name, " is a delay child and takes messages only from its parent, so it ",
                     "cannot be a dead-letter topic: detach it, or use another topic"));
  }
  NARAD_TRY(check_no_cycle(state, topic, target->topic));
  topic.dead_letter_topic = name;
  topic.dead_letter_incarnation = target->topic.incarnation;
  return ok();
}

Result<void> check_settings(const Topic& t) {
  if (t.redelivery_backoff_ms < 0 || t.redelivery_backoff_ms > kRedeliveryBackoffMillisMax) {
    return bad_input(
        cat("redelivery_backoff_ms must be between 0 and ", kRedeliveryBackoffMillisMax));
  }
  const Backoff backoff = t.backoff();
  if (backoff.percent != 0 && (backoff.percent <= 100 || backoff.percent > kBackoffPercentMax)) {
    return bad_input("redelivery_backoff_multiplier must be between 1 and 100");
  }
  if (backoff.max_ms != 0 &&
      (backoff.max_ms < backoff.first_ms || backoff.max_ms > kRedeliveryBackoffMillisMax)) {
    return bad_input(cat("redelivery_backoff_max_ms must be between redelivery_backoff_ms (",
                         backoff.first_ms, ") and ", kRedeliveryBackoffMillisMax, ", or 0, but is ",
                         backoff.max_ms, "; set both"));
  }
  if (backoff.first_ms == 0 && backoff != Backoff()) {
    return bad_input("a multiplier or a maximum of the backoff needs a redelivery_backoff_ms");
  }
  if (t.max_deliveries > kMaxDeliveriesMax) {
    return bad_input(cat("max_deliveries must be between 0 and ", kMaxDeliveriesMax));
  }
  if (t.max_deliveries != 0 && t.dead_letter_topic.empty()) {
    return bad_input(
        "max_deliveries needs a dead_letter_topic, which receives the messages that have used up "
        "their deliveries: set both");
  }
  if (t.max_deliveries == 0 && !t.dead_letter_topic.empty()) {
    return bad_input(
        "dead_letter_topic needs max_deliveries, the number of deliveries after which a message "
        "goes there: set both");
  }
  return ok();
}

}  // namespace

Result<void> set_retries(const State& state, const RetryPatch& patch, Topic& topic) {
  if (patch.max_deliveries == 0U || patch.dead_letter_topic == "") {
    topic.max_deliveries = 0;
    topic.dead_letter_topic.clear();
    topic.dead_letter_user.clear();
    topic.dead_letter_incarnation = Incarnation(0);
  }
  const Backoff before = patch.redelivery_backoff_ms == 0 ? Backoff() : topic.backoff();
  topic.redelivery_backoff_percent = patch.redelivery_backoff_percent.value_or(before.percent);
  topic.redelivery_backoff_max_ms = patch.redelivery_backoff_max_ms.value_or(before.max_ms);
  topic.redelivery_backoff_ms = patch.redelivery_backoff_ms.value_or(topic.redelivery_backoff_ms);
  topic.max_deliveries = patch.max_deliveries.value_or(topic.max_deliveries);
  if (patch.dead_letter_topic && !patch.dead_letter_topic->empty()) {
    NARAD_TRY(bind_target(state, *patch.dead_letter_topic, topic));
    topic.dead_letter_user = patch.dead_letter_user;
  }
  return check_settings(topic);
}

Result<void> check_link_keeps_dead_letters(const State& state, const Topic& parent,
                                           const Topic& child, std::int64_t delay_ms) {
  if (delay_ms != 0) {
    if (const auto sources = dead_letter_sources(state, child); !sources.empty()) {
      return Error(Errc::conflict,
                   cat(child.name, " is the dead-letter topic of ", sources.front()->topic.name,
                       ", so it cannot be a delay child: attach it without a delay, or use "
                       "another topic"));
    }
  }
  return check_no_cycle(state, parent, child);
}

std::vector<TopicRowPtr> dead_letter_sources(const State& state, const Topic& target) {
  std::vector<TopicRowPtr> sources;
  state.topics.for_each([&](const TopicRowPtr& row) {
    if (row->topic.dead_letter_incarnation == target.incarnation &&
        row->topic.dead_letter_topic == target.name) {
      sources.push_back(row);
    }
  });
  return sources;
}

void check_retry_invariants(const State& state, const Topic& topic) {
  NARAD_ASSERT(check_settings(topic).has_value(), topic.name);
  if (topic.dead_letter_incarnation == Incarnation(0)) return;
  const TopicRow* target = state.topics.find(topic.dead_letter_topic);
  NARAD_ASSERT(target != nullptr, topic.name);
  NARAD_ASSERT(target->topic.incarnation == topic.dead_letter_incarnation, topic.name);
  NARAD_ASSERT(target->topic.fanout_delay_ms == 0, topic.name);
  NARAD_ASSERT(path_between(state, topic, topic.name).empty(), topic.name);
}

}  // namespace narad::metastore
