#include "internal/storage/delivery/journal/lease_format.h"

#include <algorithm>
#include <map>
#include <utility>

#include "internal/core/model/queues/receipt.h"
#include "internal/storage/delivery/offset_set.h"
#include "internal/storage/delivery/state_frames.h"

namespace narad::delivery {
namespace {

constexpr std::uint8_t kHeld = 1, kEnded = 2, kSettled = 3, kAcked = 4, kHeldForAttempt = 5;
constexpr std::uint8_t kHeldExtended = 6, kTime = 7, kFinal = 8, kDue = 9, kBlocked = 10;
constexpr std::uint8_t kForget = 11, kLate = 12, kHolder = 13, kReason = 14;
constexpr unsigned kHasKey = 1, kHasAttempt = 2, kIsDoubtful = 4, kIsExcused = 8, kHasHolder = 16;
constexpr std::uint32_t kExtendedLeasesVersion = 2;
constexpr std::uint64_t kTimeMillisMax = 9'000'000'000'000;  // fits in Nanos
// Topics cap their leases at a century, so that adding one to a clock cannot overflow.
constexpr std::uint64_t kLeaseMillisMax = 101ULL * 365 * 24 * 3'600'000;

class Replay {
 public:
  explicit Replay(bool extended) : extended_(extended) {}

  // Returns false if the operations are malformed, which a checksum makes all but impossible.
  bool apply(ByteView operations) {
    ByteReader in(operations);
    is_final_ = false;
    holders_.clear();
    texts_.clear();
    for (std::uint64_t at = 0; in.ok() && in.remaining() > 0;) {
      const std::uint8_t kind = in.u8();
      const std::uint64_t zigzag = in.varint();
      at += (zigzag >> 1U) ^ (0 - (zigzag & 1U));
      if (at >= kOffsetEndMax || !apply_one(kind, Offset(at), in)) return false;
    }
    return in.ok();
  }

  LeaseState state() {
    LeaseState out{
        .positions = {}, .is_final = is_final_, .blocked_ms = blocked_ms_, .window = window_};
    for (const auto& [offset, due] : dues_) {
      if (!settled_.contains(offset)) out.dues.push_back(due);
    }
    for (const auto& [offset, lease] : leases_) {
      if (!settled_.contains(offset)) out.leases.push_back(lease);
    }
    for (const auto& [offset, reason] : reasons_) {
      if (!settled_.contains(offset)) out.reasons.push_back({offset, reason});
    }
    out.positions.frontier = settled_.run_end(Offset(0));
    if (out.positions.frontier > Offset(0)) settled_.erase({Offset(0), out.positions.frontier});
    out.positions.acked_ahead = settled_.runs();
    out.acked = acked_.runs(kHistoryRunsMax);
    return out;
  }

 private:
  static std::uint64_t at_most(std::uint64_t most, ByteReader& in) {
    const std::uint64_t number = in.varint();
    if (number > most) in.fail();
    return in.ok() ? number : 0;
  }
  static std::uint32_t take_count(ByteReader& in) {
    return static_cast<std::uint32_t>(at_most(INT32_MAX, in));
  }

  static std::string take_text(std::uint64_t most, ByteReader& in) {
    return to_text(in.bytes(at_most(most, in)));
  }

  bool apply_held(Offset offset, ByteReader& in) {
    const unsigned flags = in.u8();
    StoredLease lease{.offset = offset, .nonce = in.u32(), .call = in.u64(), .since = time_};
    lease.deliveries = take_count(in);
    lease.uncounted = take_count(in);
    lease.length_ms = at_most(kLeaseMillisMax, in);
    if ((flags & kHasKey) != 0) lease.key = in.u64();
    if ((flags & kHasAttempt) != 0) lease.attempt = in.u64();
    lease.doubtful = (flags & kIsDoubtful) != 0;
    lease.excused = (flags & kIsExcused) != 0;
    if ((flags & kHasHolder) != 0) {
      if (holders_.empty()) return false;
      lease.holder.who = holders_[at_most(holders_.size() - 1, in)];
    }
    if (!in.ok() || lease.deliveries == 0 || flags >= 2 * kHasHolder) return false;
    // A late extend takes back a receive that an earlier due time has counted.
    if (const auto due = dues_.find(offset); due != dues_.end()) {
      DeliveryCount& count = due->second.count;
      count.deliveries = std::min(count.deliveries, lease.deliveries - 1);
      count.uncounted = std::min(count.uncounted, lease.uncounted);
    }
    leases_[offset] = lease;
    return true;
  }

  bool apply_extended(std::uint8_t kind, Offset offset, ByteReader& in) {
    if (kind == kHeldExtended) return apply_held(offset, in);
    if (kind == kTime) time_ = UnixMillis(static_cast<std::int64_t>(at_most(kTimeMillisMax, in)));
    if (kind == kFinal) is_final_ = true;
    if (kind == kBlocked) blocked_ms_ = at_most(kLeaseMillisMax, in);
    if (kind == kDue) {
      DeliveryCount count{offset, take_count(in), 0, true, take_count(in)};
      count.wait_ms = at_most(kLeaseMillisMax, in);
      if (in.ok()) dues_[offset] = {count, time_};
    }
    if (kind == kForget) window_.merge({offset});
    if (kind == kLate)
      window_.add({offset, offset.plus(at_most(kOffsetEndMax - offset.value(), in)), time_});
    if (kind == kHolder) {
      Holder holder{take_text(kHolderBytesMax, in), take_text(kHolderBytesMax, in),
                    take_text(kHolderBytesMax, in), in.u8() != 0};
      if (holder.bytes() > kHolderBytesMax) return false;
      holders_.push_back(std::make_shared<const Holder>(std::move(holder)));
    }
    if (kind == kReason) {
      const std::uint64_t index = at_most(texts_.size(), in);
      if (index == texts_.size()) texts_.push_back(take_text(kRejectReasonBytesMax, in));
      reasons_[offset] = texts_[index];
    }
    return in.ok() && kind <= kReason;
  }

  bool apply_one(std::uint8_t kind, Offset offset, ByteReader& in) {
    if (kind >= kHeldExtended) return extended_ && apply_extended(kind, offset, in);
    if (kind == kEnded) {
      leases_.erase(offset);
      return true;
    }
    if (kind == kHeld || kind == kHeldForAttempt) {
      StoredLease lease{offset,         in.u64(),    in.u32(),
                        take_count(in), in.varint(), kind == kHeld ? 0 : in.u64()};
      if (extended_ || !in.ok() || lease.deliveries == 0 || lease.length_ms > kLeaseMillisMax)
        return false;
      // Version 1 does not say whether an attempt was repeated, so a client may have seen the
      // lease.
      if (lease.attempt != 0) lease.call = kIrrevocable;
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

  const bool extended_;
  UnixMillis time_{0};
  bool is_final_ = false;
  std::uint64_t blocked_ms_ = 0;
  WindowMarks window_;
  std::map<Offset, StoredDue> dues_;
  std::map<Offset, std::string> reasons_;
  std::vector<HolderPtr> holders_;  // of the current entry
  std::vector<std::string> texts_;  // likewise, of reasons
  OffsetSet settled_;
  OffsetSet acked_;
  std::map<Offset, StoredLease> leases_;
};

void put_text(ByteWriter& out, std::string_view text) {
  out.varint(text.size());
  out.bytes(as_bytes(text));
}

void clamp_runs(std::vector<OffsetRun>& runs, Offset hwm) {
  std::erase_if(runs, [hwm](const OffsetRun& run) { return run.begin >= hwm; });
  if (!runs.empty()) runs.back().end = std::min(runs.back().end, hwm);
}

}  // namespace

Offset reach_of(const LeaseState& state) {
  const std::vector<OffsetRun>& runs = state.positions.acked_ahead;
  Offset reach = runs.empty() ? state.positions.frontier : runs.back().end;
  reach = std::max(reach, state.window.end());
  if (!state.dues.empty()) reach = std::max(reach, state.dues.back().count.offset.next());
  if (!state.reasons.empty()) reach = std::max(reach, state.reasons.back().offset.next());
  return state.leases.empty() ? reach : std::max(reach, state.leases.back().offset.next());
}

void clamp_leases(LeaseState& state, Offset hwm) {
  state.positions.frontier = std::min(state.positions.frontier, hwm);
  clamp_runs(state.positions.acked_ahead, hwm);
  clamp_runs(state.acked, hwm);
  state.window.clamp(hwm);
  std::erase_if(state.reasons, [hwm](const Rejection& nack) { return nack.offset >= hwm; });
  std::erase_if(state.dues, [hwm](const StoredDue& due) { return due.count.offset >= hwm; });
  std::erase_if(state.leases, [hwm](const StoredLease& lease) { return lease.offset >= hwm; });
}

void LeaseEntry::begin(std::uint8_t kind, Offset offset) {
  const std::uint64_t distance = offset.value() - std::exchange(last_, offset).value();
  ByteWriter out(bytes_);
  out.u8(kind);
  out.varint((distance << 1U) ^ (0 - (distance >> 63U)));
}

void LeaseEntry::set_time(UnixMillis time) {
  if (std::exchange(time_, time) == time) return;
  begin(kTime, last_);
  ByteWriter(bytes_).varint(
      static_cast<std::uint64_t>(std::clamp<std::int64_t>(time.value(), 0, kTimeMillisMax)));
}

void LeaseEntry::due(const StoredDue& due) {
  set_time(due.since);
  begin(kDue, due.count.offset);
  ByteWriter out(bytes_);
  out.varint(due.count.deliveries);
  out.varint(due.count.uncounted);
  out.varint(due.count.wait_ms);
}

std::size_t LeaseEntry::index_of(const Holder& holder) {
  const auto [it, is_new] = holders_.try_emplace(holder, holders_.size());
  if (!is_new) return it->second;
  begin(kHolder, last_);
  ByteWriter out(bytes_);
  for (const std::string* text : {&holder.user, &holder.client, &holder.address})
    put_text(out, *text);
  out.u8(holder.uses_sqs ? 1 : 0);
  return it->second;
}

void LeaseEntry::reason(const Rejection& nack) {
  begin(kReason, nack.offset);
  ByteWriter out(bytes_);
  const auto [text, is_new] = reasons_.try_emplace(nack.reason, reasons_.size());
  out.varint(text->second);
  if (is_new) put_text(out, nack.reason);
}

void LeaseEntry::mark_final() { begin(kFinal, last_); }

void LeaseEntry::blocked(std::uint64_t ms) {
  begin(kBlocked, last_);
  ByteWriter(bytes_).varint(std::min(ms, kLeaseMillisMax));
}

void LeaseEntry::held(const StoredLease& lease) {
  ByteWriter out(bytes_);
  set_time(lease.since);
  const HolderPtr& holder = lease.holder.who;
  const std::size_t holder_index = holder ? index_of(*holder) : 0;
  begin(kHeldExtended, lease.offset);
  out.u8(static_cast<std::uint8_t>((lease.key != 0 ? kHasKey : 0) |
                                   (lease.attempt != 0 ? kHasAttempt : 0) |
                                   (lease.doubtful ? kIsDoubtful : 0) |
                                   (lease.excused ? kIsExcused : 0) | (holder ? kHasHolder : 0)));
  out.u32(lease.nonce);
  out.u64(lease.call);
  out.varint(lease.deliveries);
  out.varint(lease.uncounted);
  out.varint(lease.length_ms);
  if (lease.key != 0) out.u64(lease.key);
  if (lease.attempt != 0) out.u64(lease.attempt);
  if (holder) out.varint(holder_index);
}

void LeaseEntry::window(const WindowMarks& marks) {
  if (marks.forgotten_below != Offset(0)) begin(kForget, marks.forgotten_below);
  for (const LateCommit& late : marks.late) {
    set_time(late.at);
    begin(kLate, late.begin);
    ByteWriter(bytes_).varint(late.end.minus(late.begin));
  }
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
  for (const StoredDue& due : state.dues) entry.due(due);
  for (const Rejection& nack : state.reasons) entry.reason(nack);
  if (state.blocked_ms != 0) entry.blocked(state.blocked_ms);
  entry.window(state.window);
  if (state.is_final) entry.mark_final();
  Bytes file;
  put_header(file, kLeasesMagic, {identity, version.epoch}, kExtendedLeasesVersion);
  const Bytes first = entry.take({identity, version.sequence});
  file.insert(file.end(), first.begin(), first.end());
  return file;
}

Bytes encode_again(std::uint64_t identity, const DecodedLeases& decoded) {
  const std::uint64_t sequence = std::max<std::uint64_t>(decoded.version.sequence, 1);
  Bytes file = encode_leases(identity, {decoded.version.epoch, sequence}, decoded.state);
  if (decoded.readability == Readability::intact) return file;
  // A gap in the numbers shows that entries are missing.
  const Bytes later = LeaseEntry().take({identity, sequence + 2});
  file.insert(file.end(), later.begin(), later.end());
  return file;
}

Bytes as_one_write(ByteView entries, std::uint64_t identity) {
  Bytes out(entries.begin(), entries.end());
  for (std::size_t at = 0; const auto size = verified_entry(entries.subspan(at), identity);
       at += *size) {
    if (at > 0) flag_entry(std::span(out).subspan(at, *size), identity, kEntryJoinsWrite);
  }
  return out;
}

DecodedLeases decode_leases(ByteView file, std::uint64_t identity) {
  Header header = take_header(file, kLeasesMagic, kExtendedLeasesVersion);
  DecodedLeases out{header.readability, std::move(header.problem), header.id.identity, {}, {}};
  if (out.readability != Readability::intact) return out;
  if (identity != 0 && identity != out.identity) {
    out.readability = Readability::damaged;
    out.problem = "belongs to a different incarnation of this topic";
    return out;
  }
  Replay replay(header.version == kExtendedLeasesVersion);
  std::uint64_t at = kConsumerHeaderBytes;
  while (const auto size = verified_entry(file.subspan(at), out.identity, kEntryJoinsWrite)) {
    const ByteView entry = file.subspan(at, *size);
    const std::uint64_t sequence = sequence_of_entry(entry);
    const bool follows = out.version.sequence == 0 || sequence == out.version.sequence + 1;
    if (sequence == 0 || !follows || !replay.apply(entry.subspan(kJournalEntryHeaderBytes))) break;
    out.version = {header.id.sequence, sequence};
    at += *size;
  }
  out.state = replay.state();
  // The first entry is written together with the header, so no crash can tear it. An entry that
  // began a write proves that those before it were synced.
  if (out.version.sequence == 0 || find_journal_entry(file, at, out.identity)) {
    out.readability = Readability::damaged;
    out.problem = cat("has an entry at byte ", at, " that does not verify");
  }
  return out;
}

}  // namespace narad::delivery
