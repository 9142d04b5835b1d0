#include "internal/storage/delivery/consumer_state.h"

#include <optional>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/core/model/queues/receipt.h"
#include "internal/storage/delivery/state_frames.h"
#include "pkg/base/assert.h"
#include "pkg/base/checksum.h"
#include "pkg/base/text.h"

namespace narad::delivery {
namespace {

void put_runs(Bytes& out, const std::vector<OffsetRun>& runs, Offset base) {
  ByteWriter to(out);
  to.varint(runs.size());
  for (const OffsetRun& run : runs) {
    NARAD_ASSERT(base <= run.begin);
    NARAD_ASSERT(run.begin < run.end);
    to.varint(run.begin.minus(base));
    to.varint(run.count());
    base = run.end;
  }
}

// Decodes the rest of `in` as runs. Returns nullopt unless it is valid output of put_runs().
// `touching` allows the first run to begin at `base`.
std::optional<std::vector<OffsetRun>> take_runs(ByteReader& in, Offset base, bool touching) {
  const std::uint64_t count = in.varint();
  if (!in.ok() || count > in.remaining() / 2) return std::nullopt;
  std::vector<OffsetRun> runs;
  runs.reserve(count);
  for (std::uint64_t n = 0; n < count; ++n) {
    const std::uint64_t gap = in.varint();
    const std::uint64_t length = in.varint();
    if (!in.ok() || length == 0 || (gap == 0 && !touching)) return std::nullopt;
    if (gap > kOffsetEndMax - base.value()) return std::nullopt;
    const Offset begin = base.plus(gap);
    if (length > kOffsetEndMax - begin.value()) return std::nullopt;
    runs.push_back({begin, begin.plus(length)});
    base = runs.back().end;
    touching = false;
  }
  if (in.remaining() != 0) return std::nullopt;
  return runs;
}

}  // namespace

Bytes encode_snapshot(SnapshotId id, const ConsumerPositions& positions) {
  NARAD_ASSERT(positions.acked_ahead.empty() ||
               positions.acked_ahead.front().begin > positions.frontier);
  Bytes out;
  put_header(out, kSnapshotMagic, id);
  ByteWriter(out).u64(positions.frontier.value());
  put_runs(out, positions.acked_ahead, positions.frontier);
  const std::uint64_t checksum = xxh3(out, id.identity);
  ByteWriter(out).u64(checksum);
  return out;
}

Bytes encode_journal_header(std::uint64_t identity) {
  Bytes out;
  put_header(out, kJournalMagic, SnapshotId{identity, 0});
  return out;
}

Bytes encode_journal_entry(SnapshotId id, const std::vector<OffsetRun>& runs) {
  NARAD_ASSERT(!runs.empty());
  Bytes out(kJournalEntryHeaderBytes);
  put_runs(out, runs, Offset(0));
  seal_entry(out, id);
  return out;
}

DecodedSnapshot decode_snapshot(ByteView file) {
  DecodedSnapshot out;
  Header header = take_header(file, kSnapshotMagic);
  out.problem = std::move(header.problem);
  out.version = header.version;
  out.id = header.id;
  if (header.readability != Readability::intact) {
    out.readability = header.readability;
    return out;
  }
  out.problem = "has content that does not match its checksum";
  constexpr std::size_t kTail = 8;
  if (file.size() < kConsumerHeaderBytes + 8 + 1 + kTail) return out;
  const ByteView content = file.first(file.size() - kTail);
  if (load_le<std::uint64_t>(content.data() + content.size()) !=
      xxh3(content, header.id.identity)) {
    return out;
  }
  ByteReader in(content.subspan(kConsumerHeaderBytes));
  const Offset frontier(in.u64());
  if (frontier.value() > kOffsetEndMax) return out;
  auto runs = take_runs(in, frontier, false);
  if (!runs) return out;
  out.readability = Readability::intact;
  out.problem.clear();
  out.positions = {frontier, std::move(*runs)};
  return out;
}

DecodedJournal decode_journal(ByteView file) {
  DecodedJournal out;
  Header header = take_header(file, kJournalMagic);
  out.readability = header.readability;
  out.problem = std::move(header.problem);
  out.version = header.version;
  out.identity = header.id.identity;
  if (out.readability != Readability::intact) return out;
  std::uint64_t at = kConsumerHeaderBytes;
  for (; at < file.size(); at = out.end) {
    out.end = at;
    const ByteView rest = file.subspan(at);
    if (file.size() % kJournalBlockBytes == 0 && rest.size() < kJournalBlockBytes &&
        as_chars(rest).find_first_not_of('\0') == std::string_view::npos)
      return out;
    out.problem = cat("has an entry at byte ", at, " that does not verify");
    const auto size = verified_entry(rest, out.identity);
    if (!size) return out;
    const auto sequence = sequence_of_entry(rest);
    ByteReader in(rest.first(*size).subspan(kJournalEntryHeaderBytes));
    auto runs = take_runs(in, Offset(0), true);
    if (!runs || runs->empty()) return out;
    out.entries.push_back({at, sequence, std::move(*runs)});
    out.end = at + *size;
    out.problem.clear();
  }
  out.end = at;
  return out;
}

std::optional<std::uint64_t> find_journal_entry(ByteView file, std::uint64_t from,
                                                std::uint64_t identity, std::uint32_t allowed) {
  // No entry begins in the zeros that pad a journal.
  const std::size_t last = as_chars(file).find_last_not_of('\0');
  for (std::uint64_t at = from; at <= last && at + kJournalEntryHeaderBytes <= file.size(); ++at) {
    if (verified_entry(file.subspan(at), identity, allowed)) return at;
  }
  return std::nullopt;
}

namespace {

// What a file holds besides its counts: a header, runs and rejections of the largest size.
constexpr std::uint64_t kHistoryRestBytesMax =
    1024 + kHistoryRunsMax * 20 + kRejectionsMax * (kRejectReasonBytesMax + 12);

bool is_basic(const DeliveryHistory& history) {
  const auto fits = [](const DeliveryCount& count) {
    return count.deliveries > 0 && std::cmp_less_equal(count.wait_ms, kRedeliveryDelayMax.count());
  };
  return history.rejections.empty() && history.counts.size() <= kBasicHistoryCountsMax &&
         std::ranges::all_of(history.counts, fits);
}

std::uint32_t version_needed(const DeliveryHistory& history) {
  const auto needs_full = [](const DeliveryCount& count) {
    return count.rescheduled || std::cmp_greater(count.wait_ms, kShortDelayMax.count());
  };
  const auto has_receives = [](const DeliveryCount& count) { return count.uncounted != 0; };
  const auto has_age = [](const DeliveryCount& count) { return count.ready_ms != 0; };
  if (std::ranges::any_of(history.counts, has_age)) return kAgesHistoryVersion;
  if (std::ranges::any_of(history.counts, has_receives)) return kReceivesHistoryVersion;
  if (std::ranges::any_of(history.counts, needs_full)) return kFullHistoryVersion;
  return is_basic(history) ? kConsumerStateVersion : kShortWaitsHistoryVersion;
}

void put_counts(Bytes& out, const std::vector<DeliveryCount>& counts, std::uint32_t version) {
  const bool with_marks = version >= kFullHistoryVersion;
  Bytes entries;
  ByteWriter to(entries);
  std::size_t written = 0;
  for (Offset base{0}; written < counts.size(); base = counts[written++].offset.next()) {
    if (entries.size() >= kHistoryFileBytesMax - kHistoryRestBytesMax) break;
    const DeliveryCount& count = counts[written];
    NARAD_ASSERT(base <= count.offset);
    to.varint(count.offset.minus(base));
    NARAD_ASSERT(count.wait_ms == 0 || count.ready_ms == 0);
    std::uint64_t deliveries = count.deliveries;
    if (with_marks) deliveries = 2 * deliveries + (count.rescheduled ? 1 : 0);
    if (version >= kAgesHistoryVersion) deliveries = 2 * deliveries + (count.ready_ms != 0 ? 1 : 0);
    to.varint(deliveries);
    to.varint(count.wait_ms + count.ready_ms);
    if (version >= kReceivesHistoryVersion) to.varint(count.uncounted);
  }
  ByteWriter(out).varint(written);
  ByteWriter(out).bytes(entries);
}

// Reads an offset as its distance from `next`, and moves `next` past it.
Offset take_offset(ByteReader& in, Offset& next) {
  const std::uint64_t distance = in.varint();
  if (distance >= kOffsetEndMax - next.value()) in.fail();
  const Offset offset = next.plus(in.ok() ? distance : 0);
  next = offset.next();
  return offset;
}

std::optional<DeliveryHistory> take_history(ByteReader& in, std::uint32_t version) {
  DeliveryHistory out;
  const std::uint64_t counts = in.varint();
  if (counts > kHistoryCountsMax || counts > in.remaining() / 3) return std::nullopt;
  out.counts.reserve(counts);
  for (Offset next{0}; out.counts.size() < counts;) {
    const Offset offset = take_offset(in, next);
    std::uint64_t deliveries = in.varint();
    const bool is_ready = version >= kAgesHistoryVersion && deliveries % 2 == 1;
    if (version >= kAgesHistoryVersion) deliveries /= 2;
    const bool rescheduled = version >= kFullHistoryVersion && deliveries % 2 == 1;
    if (version >= kFullHistoryVersion) deliveries /= 2;
    const std::uint64_t time_ms = in.varint();
    const std::uint64_t uncounted = version >= kReceivesHistoryVersion ? in.varint() : 0;
    if (!in.ok() || std::max(deliveries, uncounted) > UINT32_MAX ||
        std::cmp_greater(time_ms, kMessageDelayMax.count())) {
      return std::nullopt;
    }
    out.counts.push_back({offset, static_cast<std::uint32_t>(deliveries), is_ready ? 0 : time_ms,
                          rescheduled, static_cast<std::uint32_t>(uncounted),
                          is_ready ? time_ms : 0});
  }
  const std::uint64_t rejections = version != kConsumerStateVersion ? in.varint() : 0;
  if (rejections > kRejectionsMax) return std::nullopt;
  for (Offset next{0}; out.rejections.size() < rejections;) {
    const Offset offset = take_offset(in, next);
    const ByteView reason = in.bytes(in.varint());
    if (!in.ok() || reason.size() > kRejectReasonBytesMax) return std::nullopt;
    out.rejections.push_back({offset, to_text(reason)});
  }
  auto acked = take_runs(in, Offset(0), true);
  if (!acked || acked->size() > kHistoryRunsMax) return std::nullopt;
  out.acked = std::move(*acked);
  if (version < version_needed(out)) return std::nullopt;
  return out;
}

}  // namespace

Bytes encode_history(std::uint64_t identity, UnixMillis written_at,
                     const DeliveryHistory& history) {
  const std::uint32_t version = version_needed(history);
  Bytes out;
  put_header(out, kHistoryMagic, {identity, static_cast<std::uint64_t>(written_at.value())},
             version);
  put_counts(out, history.counts, version);
  ByteWriter to(out);
  if (version != kConsumerStateVersion) to.varint(history.rejections.size());
  Offset base{0};
  for (const Rejection& rejection : history.rejections) {
    to.varint(rejection.offset.minus(base));
    to.varint(rejection.reason.size());
    to.bytes(as_bytes(rejection.reason));
    base = rejection.offset.next();
  }
  put_runs(out, history.acked, Offset(0));
  to.u64(xxh3(out, identity));
  return out;
}

DecodedHistory decode_history(ByteView file) {
  DecodedHistory out;
  Header header = take_header(file, kHistoryMagic, kAgesHistoryVersion);
  out.identity = header.id.identity;
  if (header.readability != Readability::intact) {
    out.readability = header.readability;
    out.problem = std::move(header.problem);
    return out;
  }
  std::optional<DeliveryHistory> history;
  if (file.size() >= kConsumerHeaderBytes + sizeof(std::uint64_t)) {
    const ByteView body = file.first(file.size() - sizeof(std::uint64_t));
    ByteReader in(body.subspan(kConsumerHeaderBytes));
    if (load_le<std::uint64_t>(body.data() + body.size()) == xxh3(body, out.identity)) {
      history = take_history(in, header.version);
    }
  }
  if (!history) {
    out.problem = "has content that does not verify";
    return out;
  }
  out.readability = Readability::intact;
  out.written_at = UnixMillis(static_cast<std::int64_t>(header.id.sequence));
  out.history = std::move(*history);
  return out;
}

bool clamp_history(DeliveryHistory& history, Offset hwm) {
  const auto is_above = [hwm](const auto& entry) { return entry.offset >= hwm; };
  bool clamped =
      std::erase_if(history.counts, is_above) + std::erase_if(history.rejections, is_above) > 0;
  if (!history.acked.empty() && history.acked.back().end > hwm) {
    clamped = true;
    std::erase_if(history.acked, [hwm](const OffsetRun& run) { return run.begin >= hwm; });
    if (!history.acked.empty()) history.acked.back().end = std::min(history.acked.back().end, hwm);
  }
  return clamped;
}

}  // namespace narad::delivery
