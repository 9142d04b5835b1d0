// Checks retention at the disk: every removed segment is compared with the true elapsed time and
// with the settings of its node's clocks.
#include <algorithm>

#include "internal/storage/datadir/names.h"
#include "internal/testing/simtest/faults/padding.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/seglog/hwm.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

// A clock may be five minutes off, and a lone node that starts believes one that is a quarter of an
// hour ahead. Two such starts, and what the rates of clocks add up to in a run:
constexpr Nanos kTolerated = 41min;
constexpr Nanos kStepPasses = 10s;       // a pass of retention that began before a step
constexpr std::int64_t kRateMax = 1350;  // of a clock, in thousandths
constexpr Nanos kLeeway = 100ms;

// The topic whose partition has that segment; empty if the path is none of a segment in its place.
std::string topic_of_segment(std::string_view path) {
  constexpr std::string_view kTopicsIn = "/topics/";
  const std::size_t at = path.find(kTopicsIn);
  if (at == path.npos || !path.ends_with(".log")) return {};
  path.remove_prefix(at + kTopicsIn.size());
  const std::size_t end = path.find('/');
  // Retention does not apply to a quarantined copy.
  if (path.find(datadir::kQuarantineName, end) != path.npos) return {};
  return std::string(path.substr(0, end));
}

// Returns how far the machine's clock is ahead of the time that its node uses.
Nanos machine_lead(sim::Machine& machine) {
  if (!machine.up()) return Nanos(0);
  return machine.clock().wall() - machine.component<App>().node().clock().wall();
}

struct RecordFrame {
  std::string header;  // as stored, which identifies the frame on all replicas
  Offset base{0};
};

// Returns the frames with records in `bytes`, which begin at a frame of the segment at `path`.
std::vector<RecordFrame> record_frames(const sim::SimFs& disk, const std::string& path,
                                       ByteView bytes) {
  const auto hwm = seglog::decode_hwm_file(
      disk.seen_bytes(join_path(parent_path(path), seglog::kHwmName)).value_or(Bytes()));
  if (!hwm.value) return {};
  const seglog::HeaderCheck first = seglog::decode_header(bytes, hwm.value->log);
  if (first.status != seglog::HeaderStatus::good) return {};
  seglog::MemorySource source(bytes);
  seglog::SegmentScanner scanner(source, {.log = hwm.value->log,
                                          .expected = first.header.base,
                                          .bytes = bytes.size(),
                                          .verify_from = seglog::kNoOffset,
                                          .name = {}});
  std::vector<RecordFrame> frames;
  for (auto more = scanner.next(); more && more.value(); more = scanner.next()) {
    const seglog::ScanItem& item = scanner.item();
    if (item.kind == seglog::ScanItem::Kind::frame && item.header.records > 0)
      frames.push_back({to_text(bytes.subspan(item.at, seglog::kHeaderBytes)), item.from});
  }
  return frames;
}

// Whether the directory of the segment at `path` says that the record at `offset` is settled.
bool is_freed(const sim::SimFs& disk, const std::string& path, Offset offset) {
  const std::string directory = parent_path(path) + '/';
  return std::ranges::any_of(disk.all_paths(), [&](std::string_view other) {
    return other.starts_with(directory) &&
           seglog::parse_log_file_name(other.substr(directory.size()), seglog::kSettledSuffix) >
               offset;
  });
}

// Whether an owner may be withdrawing the segment, whose records begin at `base`. Expiry never
// removes the newest segment, and an owner stores its high watermark before it withdraws.
bool is_uncommitted_tail(const sim::SimFs& disk, const std::string& path, Offset base) {
  const std::string directory = parent_path(path);
  const auto hwm = seglog::decode_hwm_file(
      disk.seen_bytes(join_path(directory, seglog::kHwmName)).value_or(Bytes()));
  const auto is_newer = [&](const std::string& other) {
    return other > path && other.ends_with(seglog::kSegmentSuffix) &&
           parent_path(other) == directory;
  };
  return hwm.value && hwm.value->hwm <= base && std::ranges::none_of(disk.all_paths(), is_newer);
}

}  // namespace

void World::expires(const std::string& topic, Incarnation incarnation, Nanos after) {
  // A clock that runs fast lets it go earlier.
  oracle_.retention(topic, incarnation, after * 1000 / kRateMax);
  auto [at, fresh] = expires_after_.emplace(topic, after);
  if (!fresh) at->second = std::min(at->second, after);
}

// How far the wall clock of that machine is ahead of the time.
Nanos World::clock_error(std::size_t node) const {
  return machines_[node]->clock().wall() - sim_.now() - clocks_begin_;
}

void World::step_clock(std::size_t node, Nanos by) {
  machines_[node]->clock().step_wall(by);
  stepped_at_[node] = sim_.now();
  // A lone node knows no other time than that of its first start.
  sim::Machine& machine = *machines_[node];
  if (machines_.size() == 1 && machine.boots() == 1 && machine.up() &&
      !machine.component<App>().started())
    clocks_begin_ += by;
  // What was written just before may go now, if nobody can tell that the clock is wrong.
  if (by > Nanos(0) && by < kTolerated) oracle_.clocks_unsure();
}

void World::watch_expiry(std::size_t node) {
  sim::SimFs& disk = machines_[node]->disk();
  disk.set_write_watch([this, node](const std::string& path, std::uint64_t at, ByteView bytes) {
    const bool is_padding = as_chars(bytes).find_first_not_of('\0') == std::string_view::npos;
    if (is_padding || !expires_after_.contains(topic_of_segment(path))) return;
    auto& writes = written_[{node, path}];
    writes.erase(writes.upper_bound(at), writes.end());
    writes[at] = {sim_.now(), clock_error(node)};
  });
  disk.set_watch(
      [this, node, last = sim::FsCall::any](sim::FsCall call, const std::string& path) mutable {
        using enum sim::FsCall;
        const bool follows_write = std::exchange(last, call) != truncate;
        if (call != remove && call != set_mtime) return;
        const auto after = expires_after_.find(topic_of_segment(path));
        if (after == expires_after_.end()) return;
        if (call == remove) return check_expiry(node, path, after->second);
        // The last write was a marker, or a copy of older bytes.
        auto& writes = written_[{node, path}];
        if (!follows_write || writes.empty()) return;
        writes.erase(std::prev(writes.end()));
        // A node whose machine's clock is ahead replaces the dates that lie in its future.
        if (const Nanos lead = machine_lead(*machines_[node]); lead > 0s && !writes.empty())
          writes.rbegin()->second.cluster_error = clock_error(node) - lead;
      });
}

// A follower that catches up writes a segment long after its owner did, so a record's age counts
// from its first write on any node. The scenarios with replicas step no clock.
void World::watch_replica_expiry(sim::Machine& machine) {
  sim::SimFs& disk = machine.disk();
  disk.set_write_watch([this, &disk](const std::string& path, std::uint64_t, ByteView bytes) {
    if (!expires_after_.contains(topic_of_segment(path))) return;
    for (const RecordFrame& frame : record_frames(disk, path, bytes))
      frames_written_.emplace(frame.header, sim_.now());
  });
  disk.set_watch([this, &machine, &disk](sim::FsCall call, const std::string& path) {
    if (call != sim::FsCall::remove || sim_.running() != machine.id()) return;  // not by a fault
    const auto after = expires_after_.find(topic_of_segment(path));
    if (after == expires_after_.end()) return;
    const std::string stem = path.substr(0, path.size() - seglog::kSegmentSuffix.size());
    if (disk.seen_bytes(cat(stem, seglog::kReplicaCutSuffix))) return;  // it may have been cut off
    const Bytes file = disk.seen_bytes(path).value_or(Bytes());
    const std::vector<RecordFrame> frames = record_frames(disk, path, file);
    if (!frames.empty() && is_uncommitted_tail(disk, path, frames.front().base)) return;
    const auto written =
        frames.empty() ? frames_written_.end() : frames_written_.find(frames.back().header);
    if (written == frames_written_.end() || is_freed(disk, path, frames.back().base)) return;
    reach_.hit("age of an expired replica judged");
    const Nanos age = sim_.now() - written->second;
    if (age * kRateMax / 1000 + kLeeway < after->second)
      oracle_.violation(cat(machine.host(), ": ", path, " expired after ", format_duration(age)));
  });
}

// Nothing but retention removes a segment in its place: all else takes the directory away first.
void World::check_expiry(std::size_t node, const std::string& path, Nanos after) {
  reach_.hit("segment expired");
  const Nanos error = clock_error(node);
  const std::string who = cat(host_of(static_cast<int>(node)), ": ", path, " expired");
  // A write that failed, or was cut off again, has left nothing that could go too early.
  auto& writes = written_[{node, path}];
  writes.erase(writes.lower_bound(unpadded_size(machines_[node]->disk(), path)), writes.end());
  if (const auto at = writes.rbegin(); at != writes.rend()) {
    reach_.hit("age of an expired segment judged");
    const Nanos age = (sim_.now() - at->second.at) * kRateMax / 1000 + kLeeway;
    const std::optional<Nanos>& redated = at->second.cluster_error;
    const Nanos put_forward = redated ? error - machine_lead(*machines_[node]) - *redated
                                      : error - at->second.clock_error;
    if (age < after && (put_forward < 1s || put_forward > kTolerated)) {
      oracle_.violation(cat(who, " after ", format_duration(sim_.now() - at->second.at),
                            ", and its clock was put forward by ", format_duration(put_forward)));
    }
  }
  if (error < kTolerated || sim_.now() - stepped_at_[node] < kStepPasses) return;
  // Where most clocks are ahead, nobody can know it.
  const auto as_wrong = std::count_if(machines_.begin(), machines_.end(), [&](const auto& m) {
    return clock_error(static_cast<std::size_t>(m->id())) > error - kTolerated / 2;
  });
  if (machines_.size() > 1 && as_wrong > knobs_.nodes / 2) return;
  oracle_.violation(cat(who, " by a clock that is ahead by ", format_duration(error)));
}

}  // namespace narad::simtest
