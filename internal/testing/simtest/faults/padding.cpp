#include "internal/testing/simtest/faults/padding.h"

#include <algorithm>
#include <utility>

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

// Returns the end of each of the consecutive lease entries that begin at byte `at`.
std::vector<std::size_t> entry_ends(ByteView bytes, std::size_t at, std::uint64_t identity) {
  std::vector<std::size_t> ends;
  while (at < bytes.size()) {
    const auto size =
        delivery::verified_entry(bytes.subspan(at), identity, delivery::kEntryJoinsWrite);
    if (!size) break;
    ends.push_back(at += *size);
  }
  return ends;
}

// Whether the journal is intact, although an entry follows the first one that does not verify.
bool has_tolerated_gap(ByteView file) {
  const delivery::DecodedLeases journal = delivery::decode_leases(file, 0);
  const std::vector<std::size_t> ends = lease_entry_ends(file);
  return journal.readability == delivery::Readability::intact && !ends.empty() &&
         delivery::find_journal_entry(file, ends.back(), journal.identity,
                                      delivery::kEntryJoinsWrite);
}

// Returns how many bytes of a write to a lease journal lie in its first sector. Returns 0 unless
// the write overwrites zeros, and has a whole entry in later sectors.
std::size_t bytes_before_later_entry(ByteView file, ByteView write) {
  constexpr std::size_t kSectorBytes = 512;
  const std::vector<std::size_t> stored = lease_entry_ends(file);
  if (stored.empty() || stored.back() + write.size() > file.size()) return 0;
  const std::size_t first = kSectorBytes - stored.back() % kSectorBytes;
  const auto ends = entry_ends(write, 0, delivery::decode_leases(file, 0).identity);
  return ends.size() > 1 && ends[ends.size() - 2] >= first ? first : 0;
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

std::vector<std::size_t> lease_entry_ends(ByteView file) {
  return entry_ends(file, delivery::kConsumerHeaderBytes,
                    delivery::decode_leases(file, 0).identity);
}

void tear_joined_lease_write(sim::Machine& machine, Nanos sync_latency) {
  sim::SimFs& disk = machine.disk();
  auto tear = [&machine, &disk, usual = disk.faults, done = false](
                  const std::string& path, std::span<std::byte> bytes) mutable {
    if (done) disk.faults.cut_keep = usual.cut_keep;  // the machine has restarted
    if (done || !path.ends_with(delivery::kLeasesFileName)) return;
    const std::size_t lost =
        bytes_before_later_entry(disk.seen_bytes(path).value_or(Bytes()), bytes);
    if (lost == 0) return;
    done = true;
    // The first sector keeps its zeros, and the cut nearly always stores the others.
    std::ranges::fill(bytes.first(lost), std::byte{0});
    disk.faults.cut_keep = 100;
    disk.faults.sync_latency = usual.sync_latency;
    machine.kill_at_disk_call(1, sim::Machine::Kill::power_cut, sim::SimFs::Cut::before_call);
  };
  disk.set_write_filter(std::move(tear));
  disk.faults.sync_latency = sync_latency;
}

std::string check_padding(const sim::SimFs& disk, sim::Reach& reach) {
  for (const std::string& path : disk.all_paths()) {
    if (path.find("/topics/") == path.npos) continue;
    if (path.ends_with(delivery::kLeasesFileName) &&
        has_tolerated_gap(disk.seen_bytes(path).value_or(Bytes())))
      reach.hit("torn lease write with an intact later entry");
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
