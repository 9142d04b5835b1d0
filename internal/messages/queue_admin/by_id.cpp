// The part of Service that finds messages by their ids, and deletes or reschedules them. A search
// goes through the topic as a message does: first the WALs, and then the partitions.
#include <map>
#include <set>

#include "internal/core/model/queues/delays.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/queue_admin/queue_service.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/words.h"

namespace narad::queue_admin {
namespace {

constexpr std::chrono::milliseconds kSearchWalWait = std::chrono::seconds(2);
constexpr Nanos kSearchTimeMax = std::chrono::seconds(10);
constexpr Nanos kChangeRetryTimeout = std::chrono::seconds(5);
constexpr Nanos kFailoverWait = std::chrono::seconds(2);
constexpr Nanos kRememberTimeout = std::chrono::seconds(3);
constexpr std::size_t kFoundMax = 100'000;

Error unknown_message(const Topic& topic) {
  std::string text = "message not found: it is unknown, settled or expired";
  if (!topic.parent.empty()) text += cat(", or has not been copied from ", topic.parent, " yet");
  text += "; Narad keeps no record of finished jobs, so store their results yourself";
  return Error(Errc::not_found, std::move(text));
}

// Returns the reason not to reschedule the record.
Result<void> check_reschedule(const Topic& topic, const PeekedRecord& found, UnixMillis due,
                              bool force) {
  if (found.state == MessageState::leased && !force) return message_is_leased();
  // The end of a lease beyond a lowered limit would make the record exhausted.
  const bool is_beyond_limit = topic.max_deliveries != 0 && found.deliveries > topic.max_deliveries;
  if (found.state == MessageState::exhausted || is_beyond_limit) return message_is_exhausted();
  if (retention_outlasts(topic, due.value() - found.record.commit_time.value())) return ok();
  return bad_input(cat("retention deletes the message at ",
                       format_rfc3339(found.record.commit_time.plus(topic.retention_ms)),
                       ", before it would be due: shorten the delay, or raise retention_ms"));
}

}  // namespace

struct Service::Located {
  std::map<PartitionId, std::vector<PeekedRecord>> records;  // none of the lists is empty
  std::size_t count = 0;
  std::map<PartitionId, std::string> unsearched;  // with the reason
  std::vector<std::string> doubts;                // about the WALs and the metadata
  std::optional<PartitionId> only;                // the search was limited to it
  std::uint64_t repeats = 0;                      // see wire::WalWaitCall

  // Returns the first reason why the topic may have more, or an empty string.
  std::string obstacle() const {
    if (unsearched.empty()) return doubts.empty() ? "" : doubts.front();
    const auto& [partition, why] = *unsearched.begin();
    return cat("partition ", partition, " was not searched to its end (", why, ")");
  }
};

Task<bool> Service::search_partition(const Topic& topic, PartitionId partition, IdSearch search,
                                     Deadline until, Located& out) {
  const bool only_first = search.records_max == 1;
  const Deadline failover = Deadline::after(env_, kFailoverWait);
  const auto ask = [&](const Assignment& row, bool is_local) {
    const wire::SearchCall call{{topic.name, partition}, topic.incarnation, search};
    return is_local ? uses_.local.search(call)
                    : uses_.remote->ask(row.owner_node, broker::rpc::kSearch, call);
  };
  while (!(only_first && out.count > 0)) {
    const AskPolicy policy{until.left(env_), AskPolicy::Skip::without_records, failover};
    Result<PeekPage> page = co_await owners_.ask<PeekPage>(topic, partition, policy, ask);
    if (!page) {
      out.unsearched[partition] = page.error().text();
      co_return false;
    }
    out.count += page.value().records.size();
    for (PeekedRecord& found : page.value().records)
      out.records[partition].push_back(std::move(found));
    if (!page.value().next) break;
    search.from = *page.value().next;
    if (until.passed(env_) || out.count >= kFoundMax) {
      out.unsearched[partition] =
          cat("a search ends after ", format_duration(kSearchTimeMax), " or ", kFoundMax,
              " copies; giving the partition and the offset spares it");
      co_return false;
    }
  }
  co_return true;
}

Task<Service::Located> Service::search_topic(const Topic& topic, std::optional<PartitionId> only,
                                             IdSearch search) {
  const metastore::TopicRowPtr now = uses_.metastore.view()->topics.get(topic.name);
  const std::uint32_t partitions = std::max(topic.partitions, now ? now->topic.partitions : 0);
  const Deadline until = Deadline::after(env_, kSearchTimeMax);
  Located out;
  out.only = only;
  ConcurrentTasks calls(env_);
  for (PartitionId p(0); p.value() < partitions; p = p.next()) {
    if (p == only.value_or(p)) calls.add(search_partition(topic, p, search, until, out));
  }
  co_await calls.run();
  co_return out;
}

Task<Service::Located> Service::search_accepted(const Topic& topic, std::optional<PartitionId> only,
                                                IdSearch search) {
  // This node must know every member, and afterwards every partition that has got a message.
  Result<void> current = co_await uses_.broker.catch_up();
  std::uint64_t repeats = 0;
  messages::PurgeReport wals =
      co_await empty_wals(topic, kSearchWalWait, Absent::is_obstacle, &repeats);
  if (current) current = co_await uses_.broker.catch_up();
  Located out = co_await search_topic(topic, only, std::move(search));
  out.repeats = repeats;
  out.doubts = std::move(wals.obstacles);
  if (!current) out.doubts.push_back(current.error().text());
  co_return out;
}

Task<Result<Service::Located>> Service::locate(const Topic& topic, messages::MessageName name,
                                               bool only_first) {
  IdSearch search{{name.id}};
  search.with_content = only_first;
  if (only_first) search.records_max = 1;
  Located found;
  if (name.partition || only_first) {
    IdSearch narrow = search;
    narrow.from = name.offset.value_or(search.from);
    narrow.end = name.offset ? name.offset->next() : search.end;
    // Without an offset, further copies may be on their way to the partition.
    auto searching = name.offset || only_first ? search_topic(topic, name.partition, narrow)
                                               : search_accepted(topic, name.partition, narrow);
    found = co_await std::move(searching);
  }
  // A message can be rerouted from the partition that its producer was told. But if the named copy
  // is settled or cannot be read, no other must take its place.
  bool looks_further = found.count == 0;
  if (looks_further && name.offset) {
    broker::ReplayRequest place{topic.name, topic.incarnation, *name.partition, *name.offset};
    const auto stored = co_await uses_.broker.replay(std::move(place));
    if (!stored && stored.error().code() != Errc::gone) found.doubts = {stored.error().text()};
    looks_further =
        stored && found.unsearched.empty() &&
        (!stored.value() || stored.value()->id_at(topic.incarnation, *name.partition) != name.id);
  }
  if (looks_further) found = co_await search_accepted(topic, std::nullopt, search);
  if (found.count > 0) co_return found;
  NARAD_CO_TRY(owners_.assignment(topic, PartitionId(0)));
  if (found.obstacle().empty()) co_return unknown_message(topic);
  co_return Error(
      Errc::unavailable,
      cat("the message was not found, but may exist: ", found.obstacle(), "; try again later"));
}

Task<Result<messages::PlacedRecord>> Service::find(metastore::TopicRowPtr topic,
                                                   messages::MessageName name) {
  NARAD_CO_TRY(Located found, co_await locate(topic->topic, name, true));
  auto& [partition, records] = *found.records.begin();
  co_return messages::PlacedRecord(partition, std::move(records.front()));
}

Task<Result<std::uint64_t>> Service::change_at_owner(wire::ChangeCall call, const Topic& topic) {
  const AskPolicy policy{.retry_for = kChangeRetryTimeout,
                         .outlast_silence = Deadline::after(env_, kFailoverWait)};
  const auto ask = [this, call](const Assignment& row, bool is_local) {
    return is_local ? uses_.local.change(call)
                    : uses_.remote->ask(row.owner_node, broker::rpc::kChange, call);
  };
  return owners_.ask<std::uint64_t>(topic, call.partition.partition, policy, ask);
}

Task<Result<void>> Service::await_commits(const Topic& topic, PartitionId partition,
                                          RaftIndex index) {
  const wire::CommitCall call{{topic.name, partition},
                              {topic.incarnation, index, OriginId(0), false, {}}};
  const auto ask = [&](const Assignment& row, bool is_local) {
    return is_local
               ? uses_.local.commit(call.partition, call.batch)
               : uses_.remote->ask(row.owner_node, broker::rpc::kCommit, call, kRememberTimeout);
  };
  // The owner of an unused partition applies a later entry before its first commit.
  const AskPolicy policy{.retry_for = kRememberTimeout,
                         .skip = AskPolicy::Skip::unused,
                         .retries_any_error = true,
                         .cancels = true};
  NARAD_CO_TRY(co_await owners_.ask<CommitOutcome>(topic, partition, policy, ask));
  co_return ok();
}

Task<bool> Service::remember_deletion(const Topic& topic, MessageId id, Deadline margin) {
  const auto warn = [&](std::string_view why) {
    // Operator: A WAL could not be searched, and not every owner has learnt of the deletion. Delete
    // the message again once all nodes are back.
    NARAD_LOG_WARN(env_.log, "a copy of a deleted message may still be delivered",
                   {"topic", topic.name}, {"id", to_string(id)}, {"error", why});
    return false;
  };
  if (!margin.passed(env_)) co_await sleep_for(env_, margin.left(env_));
  const std::optional<UnixMillis> now = uses_.confirmed_time();
  if (!now) co_return warn("no other member has confirmed this node's time");
  metastore::Command command = metastore::RememberDeletion{
      topic.incarnation, to_string(id), now->plus(1 - metastore::kDeletionClockMargin.count())};
  auto proposing = uses_.metastore.propose(std::move(command));
  auto outcome = co_await with_timeout(env_, kRememberTimeout, std::move(proposing));
  if (!outcome) co_return warn("the metastore has not responded in time");
  if (const auto done = metastore::require_done(std::move(*outcome)); !done)
    co_return warn(done.error().text());
  const metastore::ViewPtr view = uses_.metastore.view();
  std::vector<ConcurrentTasks::Slot<Result<void>>> answers;
  ConcurrentTasks calls(env_);
  for (PartitionId p(0); view->assignment(topic.name, p) != nullptr; p = p.next())
    answers.push_back(calls.add(await_commits(topic, p, view->applied)));
  co_await calls.run();
  const auto failed = std::ranges::find_if(answers, [](const auto& a) { return !a->value(); });
  if (failed != answers.end()) warn((*failed)->value().error().text());
  co_return true;
}

Task<Result<void>> Service::change(metastore::TopicRowPtr row, messages::MessageName name,
                                   std::optional<std::chrono::milliseconds> delay, bool force) {
  const Topic& topic = row->topic;
  const MessageChange wanted{name.id, {}, delay, force};
  Deadline margin = Deadline::after(env_, metastore::kDeletionClockMargin);
  std::size_t dead = 0;
  uses_.metastore.view()->members.for_each(
      [&](const auto& m) { dead += m->status == metastore::MemberStatus::dead ? 1 : 0; });
  NARAD_CO_TRY(const Located found, co_await locate(topic, name, false));
  NARAD_CO_TRY(co_await change_located(topic, found, wanted));
  if (delay || (found.doubts.empty() && found.repeats == 0) || topic.ordering.deduplicates())
    co_return ok();
  // Each dead member causes one doubt. A producer has tried it before the node that stored a copy.
  // A WAL repeats only what it has dispatched, so that is no newer than the copies either.
  if (found.doubts.size() <= dead && (found.repeats & wire::kMirrorMayRepeat) == 0) {
    UnixMillis newest{0};
    for (const auto& [partition, records] : found.records)
      newest = std::max(newest, records.back().record.commit_time);
    const std::chrono::milliseconds age(env_.clock.wall_millis().value() - newest.value());
    margin = Deadline::after(
        env_, std::min<Nanos>(margin.left(env_), metastore::kDeletionClockMargin - age));
  }
  if (!co_await remember_deletion(topic, name.id, margin)) co_return ok();
  // A copy may have been committed between the search and the entry.
  IdSearch search{{name.id}};
  const Located late = co_await search_topic(topic, found.only, std::move(search));
  co_return co_await change_located(topic, late, wanted);
}

Task<Result<void>> Service::change_located(const Topic& topic, const Located& found,
                                           MessageChange change) {
  const std::optional<std::chrono::milliseconds> delay = change.delay;
  std::vector<wire::ChangeCall> calls;
  const UnixMillis now = env_.clock.wall_millis();
  for (const auto& [partition, records] : found.records) {
    for (std::size_t i = 0; i < records.size(); ++i) {
      if (delay) {
        NARAD_CO_TRY(check_reschedule(topic, records[i], now.plus(delay->count()), change.force));
      }
      if (i % kSearchIdsMax == 0)
        calls.push_back({{topic.name, partition}, topic.incarnation, change});
      calls.back().change.offsets.push_back(records[i].record.offset);
    }
  }
  std::uint64_t changed = 0;
  for (const wire::ChangeCall& call : calls) {
    const Result<std::uint64_t> done = co_await change_at_owner(call, topic);
    if (!done && done.error().code() == Errc::conflict && changed == 0) co_return done.error();
    if (!done) {
      co_return Error(Errc::unknown_outcome,
                      cat("partition ", call.partition.partition, " has not confirmed the change (",
                          done.error().text(), "): repeat the request"));
    }
    changed += done.value();
  }
  if (!found.unsearched.empty()) {
    co_return Error(
        Errc::unknown_outcome,
        cat(counted(changed, "copy", "copies"), " of the message ", changed == 1 ? "was" : "were",
            delay ? " rescheduled" : " deleted", ", but there may be another: ", found.obstacle(),
            "; repeat the request later"));
  }
  if (delay && changed == 0) co_return unknown_message(topic);
  co_return ok();
}

Task<Result<void>> Service::cover_ids(const Topic& topic, std::vector<MessageId> ids,
                                      RedriveOrder& order, CauseCounts& named) {
  std::set<MessageId> missing(ids.begin(), ids.end());
  for (const MessageId& id : missing) order.ids.push_back(to_string(id));
  IdSearch search{std::move(ids)};
  const Located found = co_await search_accepted(topic, std::nullopt, std::move(search));
  order.total = found.count;
  for (const auto& [partition, records] : found.records) {
    order.ends.resize(partition.value());
    order.ends.push_back(records.back().record.offset.next());
    for (const PeekedRecord& each : records) {
      missing.erase(each.record.id);
      named.count(each.record, each.state == MessageState::ready, Grouping::long_numbers);
    }
  }
  for (const auto& [partition, why] : found.unsearched)
    order.unavailable.push_back(partition.value());
  for (const MessageId& id : missing) order.missing_ids.push_back(to_string(id));
  // Dead letters do not pass through a WAL, so a node that is down leaves no doubt by itself.
  if (missing.empty() || found.unsearched.empty()) co_return ok();
  co_return Error(Errc::unavailable, cat("message ", order.missing_ids.front(),
                                         " was not found, but may exist: ", found.obstacle(),
                                         "; nothing was moved, so try again later"));
}

}  // namespace narad::queue_admin
