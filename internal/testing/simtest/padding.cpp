#include "internal/testing/simtest/padding.h"

#include "internal/storage/delivery/journal/lease_format.h"
#include "internal/storage/delivery/state_frames.h"
#include "pkg/seglog/control.h"
#include "pkg/seglog/names.h"

namespace narad::simtest {
namespace {

using namespace std::chrono_literals;

struct ZeroTail {
  std::uint64_t bytes = 0;
  Offset after{0};  // the end of the records before it
};

// Returns the zeros that follow the segment's last frame, if nothing else does.
ZeroTail zero_tail_of(const Bytes& file) {
  if (file.empty() || file.back() != std::byte{0}) return {};
  const seglog::ControlCheck first = seglog::decode_control_frame(file);
  if (first.status != seglog::HeaderStatus::good) return {};
  seglog::MemorySource source(file);
  seglog::SegmentScanner scanner(source, {.log = first.control.log,
                                          .expected = first.control.base,
                                          .bytes = file.size(),
                                          .verify_from = seglog::kNoOffset,
                                          .name = {}});
  ZeroTail tail;
  for (auto more = scanner.next(); more && more.value(); more = scanner.next()) {
    const seglog::ScanItem& item = scanner.item();
    tail = {item.zeros == item.bytes ? item.zeros : 0, item.from};
  }
  return tail;
}

// Whether an intact entry follows the first one that does not verify.
bool has_entry_after_gap(ByteView file) {
  const std::uint64_t identity = delivery::decode_leases(file, 0).identity;
  const auto entry_at = [&](std::size_t at) {
    return delivery::verified_entry(file.subspan(at), identity, delivery::kEntryJoinsWrite);
  };
  std::size_t at = std::min(delivery::kConsumerHeaderBytes, file.size());
  while (const auto size = entry_at(at)) at += *size;
  for (const std::size_t end = as_chars(file).find_last_not_of('\0') + 1; at < end; ++at) {
    if (entry_at(at)) return true;
  }
  return false;
}

}  // namespace

void draw_commit_knobs(const sim::Sim& sim, seglog::Knobs& log, Config& config) {
  sim::Rng random = sim.stream("commit knobs");
  if (random.below(3) != 0) log.slow_sync = Nanos(0);
  if (random.below(6) == 0) config.storage.padding_bytes = random.below(2) * 2000;
  if (random.below(4) == 0) return;
  log.padding.busy_writes = static_cast<std::uint32_t>(random.range(1, 4));
  log.padding.step_bytes_min = random.range(30, 3000);
  log.padding.step_bytes_max = log.padding.step_bytes_min << random.below(5);
}

Nanos draw_journal_latency(const sim::Sim& sim) {
  return sim.stream("journal latency").below(2) == 0 ? Nanos(0) : Nanos(2ms);
}

std::uint64_t unpadded_size(const sim::SimFs& disk, const std::string& path) {
  const Bytes file = disk.seen_bytes(path).value_or(Bytes());
  return file.size() - zero_tail_of(file).bytes;
}

std::uint64_t frame_bytes_in(const sim::SimFs& disk, const std::string& directory) {
  std::uint64_t bytes = 0;
  for (const std::string& path : disk.all_paths()) {
    if (path.starts_with(directory) && path.ends_with(seglog::kSegmentSuffix))
      bytes += unpadded_size(disk, path);
  }
  return bytes;
}

std::string check_padding(const sim::SimFs& disk, sim::Reach& reach) {
  for (const std::string& path : disk.all_paths()) {
    if (path.find("/topics/") == path.npos) continue;
    if (path.ends_with(delivery::kLeasesFileName)) {
      const Bytes file = disk.seen_bytes(path).value_or(Bytes());
      if (has_entry_after_gap(file) &&
          delivery::decode_leases(file, 0).readability == delivery::Readability::intact)
        reach.hit("torn lease write with an intact later entry");
    }
    const std::string directory = parent_path(path);
    const auto base =
        seglog::parse_log_file_name(path.substr(directory.size() + 1), seglog::kSegmentSuffix);
    const ZeroTail tail = base ? zero_tail_of(disk.seen_bytes(path).value_or(Bytes())) : ZeroTail();
    if (tail.bytes == 0) continue;
    // Zeros in place of lost records are damage, which other checks judge.
    if (tail.after != base &&
        disk.seen_size(join_path(directory, seglog::segment_name(tail.after))) > 0)
      return cat("the sealed segment ", path, " ends in ", tail.bytes, " zeros");
    const Bytes hwm = disk.seen_bytes(join_path(directory, seglog::kHwmName)).value_or(Bytes());
    if (const auto stored = seglog::decode_hwm_file(hwm).value;
        stored && stored->clean && stored->hwm == tail.after)
      return cat(path, " was closed cleanly, and ends in ", tail.bytes, " zeros");
    reach.hit("crash with padding");
  }
  return {};
}

}  // namespace narad::simtest
