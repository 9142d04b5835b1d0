#include "internal/storage/partitions/stall_watch.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "internal/cluster/metastore/catch_up.h"
#include "internal/storage/datadir/names.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"

namespace narad::storage {
namespace {

// A stall is found within 6 s. If this node leads, Raft needs 3 s more to replace it.
constexpr Nanos kStallTick = std::chrono::milliseconds(500);
// Without a leader, the node then serves what it has, as one that is cut off does.
constexpr Nanos kCatchUpTimeMax = std::chrono::seconds(30);
constexpr Nanos kVolumeSearchInterval = std::chrono::seconds(30);

Task<void> wait_for_current_view(Env& env, metastore::Proposer& metastore) {
  return metastore::catch_up(env, metastore, {kCatchUpTimeMax, kCatchUpTimeMax, kStallTick});
}

// Makes a write that needs no space and leaves no file. Returns the directory's volume. An error
// is a response too; DiskHealth finds the disks that return errors.
std::optional<std::uint64_t> touch_directory(FileSystem& fs, const std::string& path,
                                             UnixMillis now) {
  const Result<FileStat> stat = fs.stat(path);
  if (!stat) return std::nullopt;
  (void)fs.set_mtime(path, now);
  (void)fs.sync_dir(path);
  return stat.value().volume;
}

// The topic directories that the node had begun to use when they were examined, with the
// incarnation that had the name then. A volume may still be mounted on any other directory.
using UsedDirectories = std::map<std::string, Incarnation>;

// Returns the entries of `topics` that are on other volumes. It skips those in `used` unless their
// topic has been created again, and replaces that list.
std::vector<std::string> new_volumes_in(FileSystem& fs, const std::string& topics,
                                        const metastore::State& view, UsedDirectories& used) {
  std::vector<std::string> found;
  const Result<FileStat> own = fs.stat(topics);
  Result<std::vector<std::string>> names = fs.list(topics);
  if (!own || !names) return found;
  std::ranges::sort(names.value());
  UsedDirectories before = std::exchange(used, {});
  for (const std::string& name : names.value()) {
    const metastore::TopicRow* row = view.topics.find(name);
    const Incarnation incarnation = row != nullptr ? row->topic.incarnation : Incarnation(0);
    if (auto known = before.extract(name); known && known.mapped() == incarnation) {
      used.insert(std::move(known));
      continue;
    }
    const std::string directory = join_path(topics, name);
    if (fs.stat(join_path(directory, datadir::kIncarnationName))) used.emplace(name, incarnation);
    const Result<FileStat> stat = fs.stat(directory);  // only a directory's status has the volume
    if (stat && stat.value().volume != own.value().volume) found.push_back(name);
  }
  return found;
}

}  // namespace

StallWatch::StallWatch(Env& env, Partitions& partitions, metastore::Proposer& metastore,
                       std::function<void()> on_change, OnTimed on_timed,
                       std::function<bool()> awaits_term)
    : env_(env),
      partitions_(partitions),
      metastore_(metastore),
      on_change_(std::move(on_change)),
      on_timed_(std::move(on_timed)),
      awaits_term_(std::move(awaits_term)),
      tasks_(env) {
  add_new_directories();
  wal_ = directories_.size();
  for (const auto& path : {partitions.data().ingress_path(), partitions.data().metastore_path()}) {
    directories_.push_back({path, partitions.data().disks().front().id});
    detector_.add();
  }
}

void StallWatch::start() {
  tasks_.spawn("stall watch", run());
  tasks_.spawn("stall watch: find volumes", find_topic_volumes());
}

Task<void> StallWatch::find_topic_volumes() {
  std::map<std::string, std::shared_ptr<UsedDirectories>> used;  // by disk
  for (;; co_await sleep_for(env_, kVolumeSearchInterval)) {
    for (const datadir::Disk& disk : std::vector(partitions_.data().disks())) {
      if (!disk.missing.empty()) continue;
      const std::string topics = join_path(disk.path, datadir::kTopicsName);
      auto& names = used[disk.id];
      if (!names) names = std::make_shared<UsedDirectories>();
      auto job = [&fs = env_.fs, topics, view = metastore_.view(), names] {
        return new_volumes_in(fs, topics, *view, *names);
      };
      const auto found = co_await blocking(env_, "find volumes", std::move(job));
      for (const std::string& topic : found) {
        if (!topic_volumes_.try_emplace({disk.id, topic}, directories_.size()).second) continue;
        directories_.push_back({join_path(topics, topic), disk.id});
        detector_.add();
      }
    }
  }
}

// A running node may take a disk back (own_disks.h).
void StallWatch::add_new_directories() {
  for (const datadir::Disk& disk : partitions_.data().disks()) {
    if (!disk.missing.empty() || std::ranges::count(directories_, disk.id, &Directory::disk) > 0)
      continue;
    directories_.push_back({join_path(disk.path, datadir::kTopicsName), disk.id});
    detector_.add();
  }
}

void StallWatch::on_written(std::size_t index, Nanos took, std::uint64_t bytes) {
  detector_.on_written(index);
  directories_[detector_.first_on_volume(index)].syncs.add(took, bytes);
}

void StallWatch::end_period() {
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    directories_[i].syncs.end_period();
    // A directory may turn out to share its volume with an earlier one.
    if (detector_.first_on_volume(i) != i) directories_[i].syncs = {};
    on_timed_(directories_[i].path, directories_[i].syncs.slow_for());
  }
}

void StallWatch::on_log_written(const TopicPartition& partition, Nanos took, std::uint64_t bytes) {
  const auto open = partitions_.find_replica(partition);
  if (!open) return;
  if (!topic_volumes_.empty()) {
    const auto own = topic_volumes_.find({open->disk, partition.topic});
    if (own != topic_volumes_.end()) return on_written(own->second, took, bytes);
  }
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    // The first directory of each disk is its `topics/`.
    if (directories_[i].disk == open->disk) return on_written(i, took, bytes);
  }
}

Task<void> StallWatch::run() {
  for (std::int64_t tick = 1;; ++tick) {
    co_await sleep_for(env_, kStallTick);
    if (tick % (SlowSyncs::kPeriod / kStallTick) == 0) end_period();
    add_new_directories();
    for (std::size_t i = 0; i < directories_.size(); ++i) {
      const auto& started = directories_[i].probe_started;
      if (started && *started) detector_.on_probe_started(i);
    }
    for (const std::size_t due : detector_.tick()) tasks_.spawn("stall probe", probe(due));
    detector_.check_invariants();
    // Two ticks take less than the leader's default patience.
    const bool awaited_term = std::exchange(awaited_term_, awaits_term_());
    const bool was_silenced = std::exchange(silenced_, awaited_term && awaited_term_);
    if (was_silenced && !silenced_) {
      ++unheard_catch_ups_;
      tasks_.spawn("stall watch: unheard", wait_until_heard());
    }
    publish();
  }
}

Task<void> StallWatch::probe(std::size_t index) {
  directories_[index].probe_started = std::make_shared<std::atomic<bool>>(false);
  auto job = [&fs = env_.fs, directory = directories_[index], now = env_.clock.wall_millis()] {
    *directory.probe_started = true;
    return touch_directory(fs, directory.path, now);
  };
  const Nanos began = env_.clock.mono();
  const auto volume = co_await blocking(env_, "stall probe", std::move(job));
  directories_[index].probe_started.reset();
  if (detector_.is_stalled(index) && !std::exchange(responds_, true))
    responded_at_ = env_.clock.mono();
  detector_.on_probe_ended(index, volume);
  directories_[detector_.first_on_volume(index)].syncs.add(env_.clock.mono() - began, 0);
}

void StallWatch::publish() {
  std::set<std::string> stalled;
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    if (detector_.is_stalled(i)) stalled.insert(directories_[i].disk);
  }
  if (stalled.empty()) responds_ = false;
  if (stalled.empty() && was_stalled_) {
    ++catching_up_;
    tasks_.spawn("stall watch: catch up", catch_up());
  }
  was_stalled_ = !stalled.empty();
  out_of_service_ = (was_stalled_ || catching_up_ > 0) && others_can_serve();
  if (partitions_.health().set_stalled(std::move(stalled))) on_change_();
}

// The stall has kept the node from learning which partitions it has lost.
Task<void> StallWatch::catch_up() {
  co_await wait_for_current_view(env_, metastore_);
  --catching_up_;
  publish();
}

Task<void> StallWatch::wait_until_heard() {
  co_await wait_for_current_view(env_, metastore_);
  --unheard_catch_ups_;
}

bool StallWatch::has_just_ended() const {
  return responded_at_ && env_.clock.mono() - *responded_at_ < 16 * kStallTick;
}

bool StallWatch::others_can_serve() const {
  bool any = false;
  metastore_.view()->members.for_each([&](const auto& member) {
    any = any || (member->id != partitions_.data().identity().node_id &&
                  member->status == metastore::MemberStatus::alive && !member->faulty());
  });
  return any;
}

std::string StallWatch::why_out_of_service() const {
  if (!out_of_service_) return {};
  return cat("a disk of node ", partitions_.data().identity().node_id,
             was_stalled_ ? " is stalled" : " was stalled, and its metadata is not yet current");
}

}  // namespace narad::storage
