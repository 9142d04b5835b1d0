#include "internal/testing/simtest/checks/fanout_watch.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "internal/node/node.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "internal/testing/simtest/faults/disks.h"
#include "pkg/seglog/names.h"
#include "pkg/sim/machine.h"

namespace narad::simtest {
namespace {

const Assignment* assignment_of(const metastore::State& state, const LogName& log) {
  const Assignment* row = state.assignment(log.partition.topic, log.partition.partition);
  return row != nullptr && row->incarnation == log.incarnation ? row : nullptr;
}

}  // namespace

void FanoutWatch::shown(const metastore::ViewPtr& state) {
  const metastore::State nothing;
  const metastore::ViewPtr before = std::exchange(newest_, state);
  const auto compare = [&](const metastore::TopicRow* old_row, const metastore::TopicRow* row) {
    const std::string epoch = row != nullptr ? row->topic.attach_epoch : "";
    if (old_row != nullptr && old_row->topic.attach_epoch != epoch) {
      oracle_.unlinked(old_row->topic.attach_epoch, state->applied);
    }
    if (epoch.empty()) return;
    oracle_.linked(row->topic, state->topics.find(row->topic.parent)->topic.incarnation);
  };
  (before != nullptr ? *before : nothing).topics.diff(state->topics, compare);
}

bool FanoutWatch::is_owner(const sim::Machine& machine, const storage::OpenPartition& open) const {
  const Assignment* row = assignment_of(*newest_, {open.id, open.incarnation});
  return row != nullptr && row->owner_node == machine.host() && row->owned_by_move == open.by_move;
}

void FanoutWatch::stepped(sim::Machine& machine, node::Node* node,
                          storage::Partitions* partitions) {
  Observed& observed = machines_[machine.id()];
  if (node != nullptr) observed.view = node->broker().view();
  if (partitions != nullptr && observed.view != nullptr) {
    for (const auto& open : partitions->open_now()) {
      if (std::ranges::count(observed.logs, open->opening, &Followed::opening) == 0) {
        follow(machine, open);
      }
    }
  }
  const UnixMillis now = (node != nullptr ? node->clock() : machine.clock()).wall_millis();
  const std::int64_t steady_ms = machine.clock().boot() / std::chrono::milliseconds(1);
  for (Followed& followed : observed.logs) {
    // After its clock has gone back, an owner counts on by its steady clock.
    const std::int64_t passed_ms = steady_ms - followed.steady_ms.value_or(steady_ms);
    followed.steady_ms = steady_ms;
    *followed.owner_clock =
        std::max(followed.owner_clock->plus(std::max<std::int64_t>(passed_ms, 0)), now);
    report(machine, followed, true);
  }
  report_drops(machine, node);
  std::erase_if(observed.logs, [&](const Followed& followed) {
    if (!followed.open.expired()) return false;
    const Assignment* row = assignment_of(*observed.view, followed.log);
    return row == nullptr || row->owner_node != machine.host();
  });
}

void FanoutWatch::follow(sim::Machine& machine,
                         const std::shared_ptr<storage::OpenPartition>& open) {
  const LogName log{open->id, open->incarnation};
  std::vector<Followed>& logs = machines_[machine.id()].logs;
  std::erase_if(logs, [&](const Followed& f) { return f.log == log && f.open.expired(); });
  logs.push_back(
      {log, open, open->opening, open->directory, Offset(0), Offset(0), &oracle_.owner_clock(log)});
  if (is_owner(machine, *open)) oracle_.opened(log, open->log->hwm());
  report(machine, logs.back(), false);
}

// Reports the records that were committed or removed since the last call.
void FanoutWatch::report(sim::Machine& machine, Followed& followed, bool fresh) {
  const auto open = followed.open.lock();
  if (open == nullptr) return;
  if (open->log->hwm() == followed.reported && open->log->oldest() == followed.oldest) return;
  const seglog::LogViewPtr view = open->log->view();
  FanoutOracle::Commit commit;
  commit.applied = machines_[machine.id()].view->applied;
  commit.by_owner = is_owner(machine, *open);
  commit.fresh = fresh;
  const auto read = [&](const seglog::SegmentInfo& segment) {
    if (segment.end <= followed.reported) return;
    const std::string path = join_path(open->directory, seglog::segment_name(segment.base));
    const Bytes bytes = machine.disk().seen_bytes(path).value_or(Bytes{});
    read_segment(bytes, view->log, segment.base, followed.reported, [&](StoredRecord record) {
      if (record.offset >= segment.end) return;
      commit.record = std::move(record);
      oracle_.committed(followed.log, commit);
    });
  };
  std::ranges::for_each(*view->sealed, read);
  read(view->active);
  followed.reported = view->hwm;
  if (std::exchange(followed.oldest, open->log->oldest()) != open->log->oldest() &&
      commit.by_owner) {
    oracle_.expired(followed.log, followed.oldest);
  }
}

void FanoutWatch::dropped(int machine, const TopicPartition& parent, const std::string& child,
                          Offset from, Offset to) {
  machines_[machine].drops.push_back({parent, {child, from, to}});
}

void FanoutWatch::report_drops(const sim::Machine& machine, node::Node* node) {
  for (auto& [parent, drop] : std::exchange(machines_[machine.id()].drops, {})) {
    const Assignment* row = newest_->assignment(parent.topic, parent.partition);
    if (row == nullptr) continue;
    const LogName log{parent, row->incarnation};
    const std::vector<Followed>& logs = machines_[machine.id()].logs;
    drop.by_owner =
        row->owner_node == machine.host() && std::ranges::count(logs, log, &Followed::log) > 0;
    // The metrics of a node that is stopping cannot be read.
    drop.counter = std::numeric_limits<double>::max();
    if (node != nullptr) {
      const metrics::LabelValues labels{parent.topic, drop.child};
      drop.counter = node->metrics().counter("narad_fanout_child_dropped_messages", labels).value();
    }
    oracle_.dropped(log, drop);
  }
}

void FanoutWatch::went_down(sim::Machine& machine) {
  report_drops(machine, nullptr);
  const Observed observed = std::exchange(machines_[machine.id()], {});
  for (const Followed& followed : observed.logs) {
    const auto* parent = newest_->topics.find(followed.log.partition.topic);
    if (parent == nullptr) continue;
    for (const std::string& child : parent->topic.children) {
      const auto file =
          machine.disk().seen_bytes(join_path(followed.directory, fanout::cursor_file_name(child)));
      if (!file) continue;
      if (const auto cursor = fanout::decode_cursor_file(*file, followed.log.incarnation)) {
        oracle_.cursor_after_crash(followed.log, to_hex16(cursor->epoch), cursor->next);
      }
    }
  }
}

}  // namespace narad::simtest
