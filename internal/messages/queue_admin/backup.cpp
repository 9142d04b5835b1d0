// The part of Service that reads a topic for a backup. It keeps no state between the calls.
#include <algorithm>

#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/owner_calls.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/queue_admin/queue_service.h"
#include "pkg/async/concurrent_tasks.h"

namespace narad::queue_admin {
namespace {

constexpr std::chrono::milliseconds kBackupWalWait = std::chrono::seconds(5);
constexpr AskPolicy kBackupPolicy{std::chrono::seconds(5), AskPolicy::Skip::without_records};

// Only the history of moves shows a force-promote. It forgets old moves, so the result can fall.
RaftIndex given_up_at(const metastore::State& state, const Assignment& row, PartitionId partition) {
  RaftIndex last = std::max(row.reset_id, row.promoted_epoch);
  if (row.freeze_epoch == 0) return last;
  state.moves.for_each([&](const auto& move) {
    if (move->outcome == metastore::MoveOutcome::promoted && move->incarnation == row.incarnation &&
        move->partition == partition)
      last = std::max(last, move->ended_at);
  });
  return last;
}

TopicBackupState outline_of(const metastore::State& state, const metastore::TopicRow& row) {
  TopicBackupState out{row.topic.incarnation, row.topic.paused, {}, {}, {}};
  for (const std::string& name : row.topic.children) {
    if (const metastore::TopicRow* child = state.topics.find(name))
      out.links.push_back({name, child->topic.attach_epoch});
  }
  out.partitions.resize(row.assignments.size());
  if (row.topic.dead_letter_topic_deleted())
    out.lost_dead_letter_topic = row.topic.dead_letter_topic;
  return out;
}

}  // namespace

Task<Result<metastore::TopicRowPtr>> Service::current_topic(std::string name) {
  NARAD_CO_TRY(co_await uses_.broker.catch_up());
  metastore::TopicRowPtr row = uses_.metastore.view()->topics.get(name);
  if (!row) co_return no_such_topic();
  co_return row;
}

Task<Result<void>> Service::read_for_backup(const Topic& topic, PartitionId partition,
                                            BackupPart part, TopicBackupState& out) {
  PartitionBackupState& state = out.partitions[partition.value()];
  const TopicPartition id{topic.name, partition};
  // The value must belong to the ownership whose log is read.
  const auto note_history = [&](const Assignment& row) {
    state.given_up_at = given_up_at(*uses_.metastore.view(), row, partition);
  };
  NARAD_CO_TRY(const Assignment first, owners_.assignment(topic, partition));
  note_history(first);
  if (part == BackupPart::end) {
    const auto ask = [&](const Assignment& row, bool is_local) {
      note_history(row);
      const wire::PurgeCall without_end{id, topic.incarnation, row.owned_by_move};
      return is_local ? uses_.local.purge(without_end)
                      : uses_.remote->ask(row.owner_node, broker::rpc::kPurge, without_end);
    };
    NARAD_CO_TRY(const std::uint64_t end,
                 co_await owners_.ask<std::uint64_t>(topic, partition, kBackupPolicy, ask));
    state.end = Offset(end);
    co_return ok();
  }
  bool is_used = false;
  const auto ask = [&](const Assignment& row, bool is_local) {
    note_history(row);
    is_used = true;
    const BackupCall call{id, topic.incarnation, row.owned_by_move};
    return is_local ? uses_.local.backup_positions(call)
                    : uses_.remote->ask(row.owner_node, broker::rpc::kBackupPositions, call);
  };
  NARAD_CO_TRY(state.positions,
               co_await owners_.ask<PartitionPositions>(topic, partition, kBackupPolicy, ask));
  if (!is_used) state.positions.children = out.links;
  if (!std::ranges::equal(state.positions.children, out.links, {}, &ChildPosition::epoch,
                          &ChildPosition::epoch))
    co_return Error(Errc::unavailable, "its children are being changed");
  co_return ok();
}

Task<Result<TopicBackupState>> Service::read_for_backup(std::string name, BackupPart part) {
  NARAD_CO_TRY(const metastore::TopicRowPtr row, co_await current_topic(std::move(name)));
  TopicBackupState out = outline_of(*uses_.metastore.view(), *row);
  ConcurrentTasks calls(env_);
  std::vector<ConcurrentTasks::Slot<Result<void>>> results;
  for (PartitionId p(0); p.value() < out.partitions.size(); p = p.next())
    results.push_back(calls.add(read_for_backup(row->topic, p, part, out)));
  co_await calls.run();
  for (std::size_t p = 0; p < results.size(); ++p) {
    if (const Result<void>& read = results[p]->value(); !read)
      out.partitions[p] = {out.partitions[p].given_up_at, read.error().text(), {}};
  }
  co_return out;
}

Task<Result<TopicBackupState>> Service::backup_positions(std::string topic) {
  return read_for_backup(std::move(topic), BackupPart::positions);
}

Task<Result<TopicBackupState>> Service::backup_ends(std::string topic) {
  // This node must know every member, and afterwards every partition that has got a message.
  NARAD_CO_TRY(const metastore::TopicRowPtr row, co_await current_topic(topic));
  std::uint64_t repeats = 0;
  messages::PurgeReport wals =
      co_await empty_wals(row->topic, kBackupWalWait, Absent::mirrors_vouch, &repeats);
  if ((repeats & wire::kMirrorMayRepeat) != 0)
    wals.obstacles.emplace_back("a mirror holds messages that their node does not vouch for");
  NARAD_CO_TRY(TopicBackupState out, co_await read_for_backup(std::move(topic), BackupPart::end));
  out.obstacles = std::move(wals.obstacles);
  if (out.id != row->topic.incarnation) out.obstacles.emplace_back("it has just been created anew");
  co_return out;
}

Task<Result<std::string>> Service::backup_records(TopicPartition id, BackupRecordsRequest request) {
  const auto is_wanted = [&](const metastore::TopicRowPtr& row) {
    return row && row->topic.incarnation == request.id &&
           id.partition.value() < row->topic.partitions;
  };
  metastore::TopicRowPtr topic = uses_.metastore.view()->topics.get(id.topic);
  if (!is_wanted(topic)) {
    NARAD_CO_TRY(topic, co_await current_topic(id.topic));
    if (topic->topic.incarnation != request.id) co_return no_such_topic();
    if (!is_wanted(topic)) co_return bad_input(cat("the topic has no partition ", id.partition));
  }
  const auto check_history = [&]() -> Result<void> {
    NARAD_TRY(const Assignment row, owners_.assignment(topic->topic, id.partition));
    if (given_up_at(*uses_.metastore.view(), row, id.partition) <= request.given_up_at) return ok();
    return Error(Errc::gone, "it was reset or promoted during the backup");
  };
  NARAD_CO_TRY(check_history());
  const auto ask = [&](const Assignment& row, bool is_local) {
    const BackupCall call{id, request.id, row.owned_by_move, request.offsets};
    return is_local ? uses_.local.backup_records(call)
                    : uses_.remote->ask(row.owner_node, broker::rpc::kBackupRecords, call);
  };
  auto page =
      co_await owners_.ask<std::string>(topic->topic, id.partition, {kBackupPolicy.retry_for}, ask);
  NARAD_CO_TRY(check_history());
  co_return page;
}

}  // namespace narad::queue_admin
