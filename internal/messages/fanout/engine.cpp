#include "internal/messages/fanout/engine.h"

#include <set>
#include <tuple>

#include "internal/cluster/metastore/pass_gate.h"
#include "internal/storage/fanout_cursors/cursor_file.h"
#include "pkg/async/timeout.h"

namespace narad::fanout {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kPassInterval = 1s;
constexpr Nanos kPassPause = 20ms;  // after a pass, so that a burst of changes costs few passes
constexpr Nanos kLongestSkip = 30s;
constexpr Nanos kSweepInterval = 30s;
constexpr Nanos kMetricsInterval = 5s;

}  // namespace

Engine::Engine(Env& env, std::string node_id, Options options, metastore::Proposer& metastore,
               storage::Partitions& partitions, metrics::Registry& registry)
    : node_id_(std::move(node_id)),
      shared_(env, std::move(options), metastore, partitions, registry) {}

void Engine::start(dispatch::CommitTarget& target) {
  shared_.target = &target;
  shared_.tasks.spawn("fan-out: cursors", reconcile_loop());
  shared_.tasks.spawn("fan-out: sweep", sweep_loop());
  shared_.tasks.spawn("fan-out: metrics", metrics_loop());
}

Task<void> Engine::stop() {
  stopping_ = true;
  for (const auto& [id, cursor] : cursors_) cursor->stop();
  co_await shared_.tasks.stop();
  co_await shared_.barriers.stop();
  cursors_.clear();
  parents_.clear();
}

void Engine::opened(const storage::OpenPartition& partition) {
  if (const auto at = parents_.find(partition.id); at != parents_.end()) {
    at->second->opened(partition);
  }
}

std::vector<wire::CursorLag> Engine::lags(const std::string& parent) const {
  std::vector<wire::CursorLag> lags;
  auto at = cursors_.lower_bound({{parent, PartitionId(0)}, std::string()});
  for (; at != cursors_.end() && at->first.first.topic == parent; ++at) {
    const Cursor& cursor = *at->second;
    const auto lag = cursor.lag();
    if (lag && is_current(*shared_.metastore.view(), cursor.spec())) {
      lags.push_back({cursor.spec().parent.id.partition, cursor.spec().epoch, *lag});
    }
  }
  return lags;
}

// ---- starting and stopping cursors -------------------------------------------------------------

Task<void> Engine::reconcile_loop() {
  metastore::PassGate<std::tuple<RaftIndex, RaftIndex, std::uint64_t>> gate(kLongestSkip);
  metastore::Proposer& metastore = shared_.metastore;
  const auto inputs = [&] {
    const metastore::Versions versions = metastore.view()->versions;
    return std::tuple(versions.topics, versions.assignments, ended_);
  };
  while (!stopping_) {
    const Nanos now = shared_.env.clock.mono();
    if (!metastore.caught_up() || gate.may_skip(inputs(), now)) {
      (void)co_await metastore.changed().wait_for(kPassInterval);
      continue;
    }
    gate.reset();
    if (reconcile(*metastore.view())) gate.passed(inputs(), now);
    co_await sleep_for(shared_.env, kPassPause);
  }
}

bool Engine::reconcile(const metastore::State& state) {
  for (const auto& [id, cursor] : cursors_) {
    if (!is_current(state, cursor->spec())) cursor->stop();
  }
  std::erase_if(shared_.reported,
                [&](const auto& item) { return state.topics.find(item.first.topic) == nullptr; });
  std::set<TopicPartition> wanted;
  bool complete = true;
  for (CursorSpec& spec : cursors_to_run(state, node_id_)) {
    wanted.insert(spec.parent.id);
    CursorId id{spec.parent.id, spec.child};
    if (const auto at = cursors_.find(id); at != cursors_.end()) {
      // The cursor of an earlier ownership or attachment has to end first.
      complete = complete && at->second->spec() == spec;
    } else if (removing_) {
      complete = false;
    } else {
      auto parent = parent_log(spec.parent);
      Unstored inherited = std::move(unstored_[{id, spec.epoch}]);
      auto cursor = std::make_shared<Cursor>(shared_, std::move(spec), std::move(parent),
                                             std::move(inherited));
      cursors_.emplace(std::move(id), cursor);
      shared_.tasks.spawn("fan-out: cursor", run_cursor(std::move(cursor)));
    }
  }
  if (!removing_) unstored_.clear();
  std::erase_if(parents_, [&](const auto& item) {
    if (wanted.contains(item.first)) return false;
    item.second->retire();
    return true;
  });
  return complete;
}

std::shared_ptr<ParentLog> Engine::parent_log(const OwnedPartition& partition) {
  std::shared_ptr<ParentLog>& log = parents_[partition.id];
  if (log && log->partition() == partition && !log->retired()) return log;
  if (log) log->retire();
  log = std::make_shared<ParentLog>(shared_.env, shared_.partitions, shared_.tasks, partition);
  if (const auto open = shared_.partitions.find_open(partition.id)) log->opened(*open);
  return log;
}

Task<void> Engine::run_cursor(std::shared_ptr<Cursor> cursor) {
  co_await cursor->run();
  const CursorId id{cursor->spec().parent.id, cursor->spec().child};
  unstored_[{id, cursor->spec().epoch}] = cursor->take_unstored();
  cursors_.erase(id);
  ++ended_;
}

// ---- the sweep of cursor files -----------------------------------------------------------------

// The files of one partition that had no link when it was listed.
struct Engine::Listed {
  OwnedPartition partition;
  std::string directory;
  std::vector<std::string> names = {};
};

Task<void> Engine::sweep_loop() {
  RaftIndex swept{0};
  for (;;) {
    co_await sleep_for(shared_.env, kSweepInterval);
    const RaftIndex applied = shared_.metastore.view()->applied;
    if (shared_.metastore.caught_up() && co_await sweep(swept)) swept = applied;
  }
}

// A file loses its link by a detach or a deletion, or arrives without one by a move. Each of those
// changes the parent's row, so the other topics need no listing. A follower gets the file again
// until its owner has removed it, so only a sweep that finds nothing is the last one.
Task<bool> Engine::sweep(RaftIndex since) {
  std::vector<Listed> listed;
  const metastore::ViewPtr view = shared_.metastore.view();
  view->topics.for_each([&](const metastore::TopicRowPtr& topic) {
    if (topic->changed_at <= since) return;
    for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
      const Assignment& row = topic->assignments[p];
      const std::string* disk = row.disk_on(node_id_);
      if (!row.used || disk == nullptr) continue;
      const OwnedPartition partition{{topic->topic.name, PartitionId(p)}, ownership_of(row)};
      OwnedPartition here = partition;  // a follower has a disk of its own
      here.ownership.disk = *disk;
      auto directory = directory_of(shared_.partitions, here);
      if (directory) listed.push_back({partition, std::move(directory.value())});
    }
  });
  if (listed.empty()) co_return true;
  auto list = [&fs = shared_.env.fs, view, listed = std::move(listed)]() mutable {
    for (Listed& one : listed) {
      // A directory that cannot be listed keeps its files, which is harmless.
      if (auto names = fs.list(one.directory)) one.names = std::move(names.value());
      const Topic& parent = view->topics.find(one.partition.id.topic)->topic;
      std::erase_if(one.names, [&](const auto& name) { return !is_unlinked_file(parent, name); });
    }
    std::erase_if(listed, [](const Listed& one) { return one.names.empty(); });
    return std::move(listed);
  };
  const auto found = co_await blocking(shared_.env, "fan-out: list cursors", std::move(list));
  if (found.empty()) co_return true;

  const auto confirmed = co_await shared_.barriers.confirmed();
  if (!confirmed) co_return false;
  auto remove = [&fs = shared_.env.fs, paths = unlinked_paths(found)] {
    for (const std::string& path : paths) {
      // Proof: after a barrier that began after the listing, the parent has no such child. A later
      // attachment has another epoch, and would not use this file.
      (void)fs.remove(path);  // the next sweep finds what is left
    }
    return ok();
  };
  removing_ = true;
  (void)co_await blocking(shared_.env, "fan-out: remove cursors", std::move(remove));
  removing_ = false;
  for (const Listed& one : found) {
    if (const auto open = shared_.partitions.find_open(one.partition.id))
      open->delivery->note_side_file_stored();
  }
  co_return false;
}

// Returns the listed files that have no link in the applied state. A file stays for now if a
// cursor of its partition has not ended yet.
std::vector<std::string> Engine::unlinked_paths(const std::vector<Listed>& listed) const {
  const metastore::ViewPtr view = shared_.metastore.view();
  std::set<TopicPartition> ending;
  for (const auto& [id, cursor] : cursors_) {
    if (!is_current(*view, cursor->spec())) ending.insert(id.first);
  }
  std::vector<std::string> paths;
  for (const Listed& one : listed) {
    if (!is_current(*view, one.partition) || ending.contains(one.partition.id)) continue;
    const Topic& parent = view->topics.find(one.partition.id.topic)->topic;
    for (const std::string& name : one.names) {
      if (is_unlinked_file(parent, name)) paths.push_back(join_path(one.directory, name));
    }
  }
  return paths;
}

// ---- metrics -----------------------------------------------------------------------------------

Task<void> Engine::metrics_loop() {
  for (;;) {
    co_await sleep_for(shared_.env, kMetricsInterval);
    shared_.metrics.reset(*shared_.metastore.view());
    for (const auto& [id, cursor] : cursors_) {
      if (const auto lag = cursor->lag()) {
        shared_.metrics.set_lag(cursor->spec(), *lag, cursor->overdue());
      }
    }
  }
}

}  // namespace narad::fanout
