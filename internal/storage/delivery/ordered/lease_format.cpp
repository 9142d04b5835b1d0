#include "internal/storage/delivery/ordered/lease_format.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/storage/delivery/offset_set.h"
#include "internal/storage/delivery/state_frames.h"

namespace narad::delivery {
namespace {

constexpr std::uint8_t kHeld = 1, kEnded = 2, kSettled = 3, kAcked = 4, kHeldForAttempt = 5;
// Topics cap their leases at a century, so that adding one to a clock cannot overflow.
constexpr std::uint64_t kLeaseMillisMax = 101ULL * 365 * 24 * 3'600'000;

class Replay {
 public:
  // Returns false if the operations are malformed, which a checksum makes all but impossible.
  bool apply(ByteView operations) {
    ByteReader in(operations);
    for (std::uint64_t at = 0; in.ok() && in.remaining() > 0;) {
      const std::uint8_t kind = in.u8();
      const std::uint64_t zigzag = in.varint();
      at += (zigzag >> 1U) ^ (0 - (zigzag & 1U));
      if (at >= kOffsetEndMax || !apply_one(kind, Offset(at), in)) return false;
    }
    return in.ok();
  }

  LeaseState state() {
    LeaseState out;
    for (const auto& [offset, lease] : leases_) {
      if (!settled_.contains(offset)) out.leases.push_back(lease);
    }
    out.positions.frontier = settled_.run_end(Offset(0));
    if (out.positions.frontier > Offset(0)) settled_.erase({Offset(0), out.positions.frontier});
    out.positions.acked_ahead = settled_.runs();
    out.acked = acked_.runs(kHistoryRunsMax);
    return out;
  }

 private:
  bool apply_one(std::uint8_t kind, Offset offset, ByteReader& in) {
    if (kind == kEnded) {
      leases_.erase(offset);
      return true;
    }
    if (kind == kHeld || kind == kHeldForAttempt) {
      const StoredLease lease{offset,      in.u64(),
                              in.u32(),    static_cast<std::uint32_t>(in.varint()),
                              in.varint(), kind == kHeld ? 0 : in.u64()};
      if (!in.ok() || lease.deliveries == 0 || lease.length_ms > kLeaseMillisMax) return false;
      leases_[offset] = lease;
      return true;
    }
    const std::uint64_t count = in.varint();
    if ((kind != kSettled && kind != kAcked) || count == 0 ||
        count > kOffsetEndMax - offset.value())
      return false;
    settled_.insert({offset, offset.plus(count)});
    if (kind == kAcked) acked_.insert({offset, offset.plus(count)});
    return true;
  }

  OffsetSet settled_;
  OffsetSet acked_;
  std::map<Offset, StoredLease> leases_;
};

void clamp_runs(std::vector<OffsetRun>& runs, Offset hwm) {
  std::erase_if(runs, [hwm](const OffsetRun& run) { return run.begin >= hwm; });
  if (!runs.empty()) runs.back().end = std::min(runs.back().end, hwm);
}

}  // namespace

Offset reach_of(const LeaseState& state) {
  const std::vector<OffsetRun>& runs = state.positions.acked_ahead;
  const Offset settled = runs.empty() ? state.positions.frontier : runs.back().end;
  return state.leases.empty() ? settled : std::max(settled, state.leases.back().offset.next());
}

void clamp_leases(LeaseState& state, Offset hwm) {
  state.positions.frontier = std::min(state.positions.frontier, hwm);
  clamp_runs(state.positions.acked_ahead, hwm);
  clamp_runs(state.acked, hwm);
  std::erase_if(state.leases, [hwm](const StoredLease& lease) { return lease.offset >= hwm; });
}

void LeaseEntry::begin(std::uint8_t kind, Offset offset) {
  const std::uint64_t distance = offset.value() - std::exchange(last_, offset).value();
  ByteWriter out(bytes_);
  out.u8(kind);
  out.varint((distance << 1U) ^ (0 - (distance >> 63U)));
}

void LeaseEntry::held(const StoredLease& lease) {
  begin(lease.attempt == 0 ? kHeld : kHeldForAttempt, lease.offset);
  ByteWriter out(bytes_);
  out.u64(lease.key);
  out.u32(lease.nonce);
  out.varint(lease.deliveries);
  out.varint(lease.length_ms);
  if (lease.attempt != 0) out.u64(lease.attempt);
}

void LeaseEntry::ended(Offset offset) { begin(kEnded, offset); }

void LeaseEntry::settled(OffsetRun records, bool acked) {
  begin(acked ? kAcked : kSettled, records.begin);
  ByteWriter(bytes_).varint(records.count());
}

Bytes LeaseEntry::take(SnapshotId id) {
  seal_entry(bytes_, id);
  return std::exchange(*this, {}).bytes_;
}

Bytes encode_leases(std::uint64_t identity, LeaseVersion version, const LeaseState& state) {
  LeaseEntry entry;
  if (state.positions.frontier > Offset(0))
    entry.settled({Offset(0), state.positions.frontier}, false);
  for (const OffsetRun& run : state.positions.acked_ahead) entry.settled(run, false);
  for (const OffsetRun& run : state.acked) entry.settled(run, true);
  for (const StoredLease& lease : state.leases) entry.held(lease);
  Bytes file;
  put_header(file, kLeasesMagic, {identity, version.epoch});
  const Bytes first = entry.take({identity, version.sequence});
  file.insert(file.end(), first.begin(), first.end());
  return file;
}

DecodedLeases decode_leases(ByteView file, std::uint64_t identity) {
  Header header = take_header(file, kLeasesMagic);
  DecodedLeases out{header.readability, std::move(header.problem), header.id.identity, {}, {}};
  if (out.readability != Readability::intact) return out;
  if (identity != 0 && identity != out.identity) {
    out.readability = Readability::damaged;
    out.problem = "belongs to a different incarnation of this topic";
    return out;
  }
  Replay replay;
  std::uint64_t at = kConsumerHeaderBytes;
  while (const auto size = verified_entry(file.subspan(at), out.identity)) {
    const ByteView entry = file.subspan(at, *size);
    const std::uint64_t sequence = sequence_of_entry(entry);
    const bool follows = out.version.sequence == 0 || sequence == out.version.sequence + 1;
    if (sequence == 0 || !follows || !replay.apply(entry.subspan(kJournalEntryHeaderBytes))) break;
    out.version = {header.id.sequence, sequence};
    at += *size;
  }
  out.state = replay.state();
  // The first entry is written together with the header, so no crash can tear it.
  if (out.version.sequence == 0 || find_journal_entry(file, at, out.identity)) {
    out.readability = Readability::damaged;
    out.problem = cat("has an entry at byte ", at, " that does not verify");
  }
  return out;
}

}  // namespace narad::delivery
