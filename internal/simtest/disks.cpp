// Faults that take data with them for good. The oracle is told exactly which, and demands the rest.
#include "internal/simtest/disks.h"

#include "internal/ingress/wal.h"
#include "internal/moves/local_copy.h"
#include "internal/simtest/parts.h"
#include "pkg/seglog/frame.h"
#include "pkg/seglog/names.h"
#include "pkg/seglog/scan.h"

namespace narad::simtest {
namespace {

// The disk as it is, without its faults.
std::unique_ptr<sim::SimFs> image_of(const sim::SimFs& disk) {
  auto image = disk.clone();
  image->faults = {};
  image->process_restart();
  return image;
}

// What a start would hand over.
Result<std::vector<DurableRecord>> pending_records(FileSystem& fs) {
  const std::string directory = "/data/ingress";
  NARAD_TRY(const ingress::Inspection wal, ingress::inspect_wal(fs, directory));
  std::vector<DurableRecord> out;
  for (const ingress::SegmentInfo& segment : wal.segments) {
    const Sequence from = std::max(segment.first, wal.checkpoint.lowest);
    NARAD_TRY(const auto read, ingress::read_records(fs, directory, segment, from, segment.end,
                                                     SIZE_MAX, UINT64_MAX, {}));
    out.insert(out.end(), read.records.begin(), read.records.end());
  }
  return out;
}

// Of all partitions in their places: those behind which another segment was begun.
std::vector<std::string> sealed_segments(const sim::SimFs& disk) {
  std::vector<std::string> sealed;
  std::string last;
  for (const std::string& path : disk.all_paths()) {
    if (!path.starts_with("/data/topics/") || !path.ends_with(seglog::kSegmentSuffix)) continue;
    if (parent_path(path) == parent_path(last) && disk.durable_bytes(path)) sealed.push_back(last);
    last = path;
  }
  return sealed;
}

}  // namespace

void read_copy(FileSystem& fs, const std::string& directory,
               const std::function<void(Offset, std::string_view payload)>& found) {
  const auto copy = moves::read_local_copy(fs, directory);
  if (!copy || !copy.value().log) return;
  for (const auto& segment : copy.value().segments) {
    const auto bytes =
        read_file(fs, join_path(directory, seglog::segment_name(segment.base)), 1u << 28);
    if (!bytes) continue;
    seglog::MemorySource source(bytes.value());
    seglog::ScanOptions options;
    options.log = *copy.value().log;
    options.expected = segment.base;
    options.bytes = bytes.value().size();
    seglog::SegmentScanner scanner(source, options);
    Bytes scratch;
    for (auto more = scanner.next(); more && more.value(); more = scanner.next()) {
      const auto& item = scanner.item();
      if (!item.verified || item.header.is_control()) continue;
      const auto raw = seglog::raw_payload(item.header, item.stored, scratch);
      if (!raw) continue;
      seglog::RecordReader records(raw.value());
      Offset offset = item.header.base;
      for (auto r = records.next(); r && r.value(); r = records.next()) {
        found(std::exchange(offset, offset.next()), r.value()->payload);
      }
    }
  }
}

// A node loses its whole disk: what only that disk held is gone, and nothing else may be. Once a
// run, since a majority that lost its disks is another story.
void World::wipe(int node) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(node)];
  if (wiped_ || !machine.up()) return;
  wiped_ = node;
  machine.kill(sim::Machine::Kill::power_cut);
  const auto pending = pending_records(*image_of(machine.disk()));
  machine.disk().wipe();
  if (!pending) return oracle_.violation(pending.error().text());
  for (const DurableRecord& record : pending.value()) oracle_.destroyed(record.message->payload);
}

// One bit of a sealed segment flips, on that node or the next that has one. It may cost the records
// of its frame; moves and decommissions have to end all the same.
void World::rot(int node, std::uint64_t number) {
  for (int i = 0; i < knobs_.nodes; ++i) {
    sim::SimFs& disk = machines_[static_cast<std::size_t>((node + i) % knobs_.nodes)]->disk();
    const std::vector<std::string> sealed = sealed_segments(disk);
    if (sealed.empty()) continue;
    const std::string& path = sealed[number % sealed.size()];
    std::map<Offset, std::string> hit;
    read_copy(*image_of(disk), parent_path(path),
              [&](Offset offset, std::string_view payload) { hit.emplace(offset, payload); });
    const auto at = disk.flip_bit(path);
    read_copy(*image_of(disk), parent_path(path),
              [&](Offset offset, std::string_view) { hit.erase(offset); });
    for (const auto& [offset, payload] : hit) oracle_.rotted(offset, payload);
    sim_.note(sim::kWorld, cat("rot at byte ", at.value_or(0), " of ", path));
    reach_.hit("records rotted", hit.size());
    return;
  }
}

}  // namespace narad::simtest
