#include "internal/operations/backup/restore_plan.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "internal/core/model/queues/queue.h"
#include "internal/core/model/topics/ordering.h"
#include "internal/operations/backup/offset_sets.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"
#include "pkg/base/words.h"

namespace narad::backup {
namespace {

constexpr std::size_t kNamesShownMax = 5;
constexpr std::int64_t kHourMs = 3'600'000;

Error refusal(std::string text) { return Error(Errc::conflict, std::move(text)); }

std::string in_words(std::int64_t ms) {
  return format_duration(std::chrono::seconds(std::min(ms / 1000, kHourMs * 1000)));
}

Error exist_already(std::vector<std::string> names) {
  const std::size_t count = names.size();
  names.resize(std::min(count, kNamesShownMax));
  return refusal(cat(counted(count, "topic exists", "topics exist"), " already (", joined(names),
                     count > names.size() ? ", ..." : "",
                     "): add --append to add the messages of the backup to what is there, or "
                     "choose other topics with --topic. If a restore without its progress file has "
                     "left them, delete them instead"));
}

// Retention starts again at the restore, and must outlast every delay. A delay child's retention
// has never had to cover the time that its messages wait in the parent.
Result<void> fit_retention(const std::string& name, Target& target, Plan& plan) {
  const std::int64_t retention = target.topic.retention_ms;
  const bool is_too_short = target.tally.longest_delay_ms >= retention;
  if (retention == 0 || (!is_too_short && 2 * target.tally.longest_copy_delay_ms <= retention))
    return ok();
  if (target.action == Action::create) {
    target.topic.retention_ms += (target.tally.longest_delay_ms / kHourMs + 1) * kHourMs;
    plan.notes.push_back(cat("topic ", name, " gets a retention of ",
                             in_words(target.topic.retention_ms), " instead of ",
                             in_words(retention), ", because its delayed messages now wait in it"));
  } else if (is_too_short) {
    return refusal(cat("a message for ", name, " is due in ",
                       in_words(target.tally.longest_delay_ms), ", after the topic's retention of ",
                       in_words(retention),
                       " has ended: raise the retention with narad topic edit"));
  }
  return ok();
}

Result<void> check_limits(const std::string& name, const Target& target, Plan& plan) {
  const std::uint64_t partitions = std::max(target.topic.partitions, 1U);
  if (target.tally.delayed > partitions * kDelayedMessagesMax) {
    return refusal(cat(with_commas(target.tally.delayed), " messages for ", name,
                       " are delayed, and a partition holds ", with_commas(kDelayedMessagesMax),
                       ": create the topic with more partitions, and add --append"));
  }
  if (target.topic.window_ms != 0 && target.tally.messages > partitions * kWindowIdsMax) {
    plan.notes.push_back(cat("topic ", name, " gets more messages than its deduplication window ",
                             "holds, so the restore waits up to ", in_words(target.topic.window_ms),
                             " after every ", with_commas(partitions * kWindowIdsMax)));
  }
  return ok();
}

Result<void> check_parent(const std::string& name, const TopicEntry& saved,
                          const Definitions& cluster, Plan& plan) {
  const std::string& parent = saved.parent;
  if (parent.empty()) return ok();
  const Target& child = plan.targets.at(name);
  if (child.action != Action::create && child.topic.parent != parent) {
    plan.notes.push_back(
        cat("topic ", name, " was a child of ", parent,
            ", and a restore links no existing topic: run narad topic attach ", parent, ' ', name,
            saved.fanout_delay_ms > 0
                ? cat(" --delay ", format_duration(std::chrono::milliseconds(
                                       std::min(saved.fanout_delay_ms, kHourMs * 1'000'000))))
                : ""));
  }
  if (child.action != Action::create || plan.targets.contains(parent) ||
      cluster.topics.contains(parent))
    return ok();
  return refusal(cat("topic ", name, " is a child of ", parent,
                     ", which does not exist: add --topic ", parent));
}

// A link to a deleted topic does not pass to a new one of its name.
void note_dead_letter_links(const Definitions& saved, const Definitions& cluster, Plan& plan) {
  const auto is_new = [&](const std::string& name) {
    const auto target = plan.targets.find(name);
    return target != plan.targets.end() && target->second.action == Action::create;
  };
  for (const auto& [name, topic] : saved.topics) {
    const auto existing = cluster.topics.find(name);
    if (!is_new(topic.dead_letter_topic) || is_new(name) || existing == cluster.topics.end() ||
        !existing->second.dead_letter_topic.empty())
      continue;
    plan.notes.push_back(cat("topic ", name, " sent its dead letters to ", topic.dead_letter_topic,
                             ", and a restore links no existing topic: run narad topic edit ", name,
                             " --dead-letter-topic ", topic.dead_letter_topic));
  }
}

std::string definitions_of(const Plan& plan, const Definitions& file,
                           const RestoreOptions& options) {
  std::vector<std::string> topics, users;
  for (const auto& [name, target] : plan.targets) {
    if (target.action != Action::create) continue;
    std::map<std::string, std::string> members{{"paused", "true"},
                                               {"retention_ms", cat(target.topic.retention_ms)}};
    if (options.replication_factor != 0) {
      members["replication_factor"] = cat(options.replication_factor);
      members["min_in_sync"] = "";
    }
    topics.push_back(with_members(target.topic.json, std::move(members)));
  }
  for (const std::string& name : plan.users) users.push_back(file.users.at(name));
  if (topics.empty() && users.empty()) return {};
  return cat(R"({"topics":[)", joined(topics, ",\n"), R"(],"users":[)", joined(users, ",\n"), "]}");
}

std::pair<std::uint64_t, std::uint64_t> hash_of_copy(std::string_view child,
                                                     std::string_view place) {
  const std::string text = cat(child, '/', place);
  return {xxh3(as_bytes(text), 0), xxh3(as_bytes(text), 1)};
}

}  // namespace

bool OwedCopies::are_possible(const Catalog& catalog) {
  return std::ranges::any_of(catalog.definitions.topics, [](const auto& entry) {
    return !entry.second.parent.empty() && entry.second.window_ms != 0;
  });
}

void OwedCopies::add(const Record& record, const Catalog& catalog) {
  if (record.place.empty()) return;
  static const OwedCopies kNone;
  for (const Restored& message : restored_from(record, catalog, kNone)) {
    if (message.is_copy && catalog.definitions.topics.at(*message.topic).window_ms != 0)
      hashes_.push_back(hash_of_copy(*message.topic, record.place));
  }
}

bool OwedCopies::contains(std::string_view child, std::string_view place) const {
  return !place.empty() && std::ranges::binary_search(hashes_, hash_of_copy(child, place));
}

std::string_view to_string(Action action) {
  return action == Action::create ? "create" : action == Action::append ? "append" : "leave";
}

std::vector<Restored> restored_from(const Record& record, const Catalog& catalog,
                                    const OwedCopies& owed) {
  std::vector<Restored> all;
  const auto found = catalog.sections.find(record.section);
  if (found == catalog.sections.end()) return all;
  const auto& [source, positions] = found->second;
  const auto& topics = catalog.definitions.topics;
  const UnixMillis due = record.due.value_or(UnixMillis(0));
  bool reaches_a_child = false;
  for (const ChildPosition& link : positions.children) {
    if (record.returned) break;
    reaches_a_child |= record.offset >= link.copied_from;
    if (record.offset < link.next) continue;
    const TopicEntry& child = topics.at(link.child);
    const UnixMillis copied =
        child.fanout_delay_ms > 0 ? record.committed.plus(child.fanout_delay_ms) : UnixMillis(0);
    all.push_back({&link.child, true,
                   child.replica ? std::optional(source.partition) : std::nullopt,
                   std::max(due, copied)});
  }
  // Such a parent settles a message only when it copies it, which it will not do again.
  if (contains(positions.settled, record.offset) || owed.contains(source.topic, record.copy_of) ||
      (reaches_a_child && topics.at(source.topic).fanout_only))
    return all;
  const auto changed = std::ranges::lower_bound(positions.rescheduled, record.offset);
  const bool was_rescheduled = changed != positions.rescheduled.end() && *changed == record.offset;
  const auto index = static_cast<std::size_t>(changed - positions.rescheduled.begin());
  all.push_back(
      {&source.topic, false, source.partition, was_rescheduled ? positions.due[index] : due});
  return all;
}

void Tally::add(const Restored& message, UnixMillis now) {
  const std::int64_t delay_ms = message.due.value() - now.value();
  ++messages;
  delayed += delay_ms > 0 ? 1 : 0;
  longest_delay_ms = std::max(longest_delay_ms, delay_ms);
  if (!message.is_copy) return;
  ++copies;
  longest_copy_delay_ms = std::max(longest_copy_delay_ms, delay_ms);
}

Result<Plan> plan_restore(const Contents& file, const Definitions& cluster,
                          const RestoreOptions& options, const Begun& begun) {
  const Definitions& saved = file.catalog.definitions;
  NARAD_TRY(const Names named, matching(saved, options.patterns));
  Plan plan;
  std::vector<std::string> in_the_way;
  for (const std::string& name : with_linked(saved, named, Parents::left_out)) {
    Target& target = plan.targets[name];
    const auto existing = cluster.topics.find(name);
    const bool is_new = existing == cluster.topics.end() || begun.topics.contains(name);
    target.topic = is_new ? saved.topics.at(name) : existing->second;
    const bool appends = options.append && named.contains(name);
    target.action = is_new ? Action::create : appends ? Action::append : Action::leave;
    if (target.action == Action::leave && named.contains(name)) in_the_way.push_back(name);
    const auto tally = file.tallies.find(name);
    if (tally == file.tallies.end() || tally->second.messages == 0) continue;
    if (target.action != Action::leave) {
      target.tally = tally->second;
      continue;
    }
    plan.notes.push_back(cat("topic ", name, " exists, so it does not get its ",
                             counted_with_commas(tally->second.messages, "message"),
                             " from the backup; --append with --topic ", name, " would add them"));
  }
  if (!in_the_way.empty()) return exist_already(std::move(in_the_way));
  for (auto& [name, target] : plan.targets) {
    NARAD_TRY(check_parent(name, saved.topics.at(name), cluster, plan));
    NARAD_TRY(fit_retention(name, target, plan));
    NARAD_TRY(check_limits(name, target, plan));
  }
  note_dead_letter_links(saved, cluster, plan);
  for (const auto& [name, user] : saved.users) {
    if (options.patterns.empty() && (!cluster.users.contains(name) || begun.users.contains(name)))
      plan.users.insert(name);
  }
  plan.definitions = definitions_of(plan, saved, options);
  return plan;
}

}  // namespace narad::backup
