#include "internal/core/wire/broker_messages.h"

#include <algorithm>
#include <cstring>
#include <span>
#include <utility>

#include "internal/core/model/disks/data_missing.h"
#include "internal/core/model/messages/message_block.h"
#include "internal/core/wire/binary_body.h"
#include "pkg/base/bytes.h"
#include "pkg/base/text.h"
#include "pkg/json/fields.h"
#include "pkg/json/writer.h"
#include "pkg/reasons/from_text.h"
#include "pkg/reasons/reasons.h"

namespace narad::wire {
namespace {

// An attempt is followed by 0 if it is new, 1 if it is repeated, or this and ConsumeCall::owned.
constexpr std::uint8_t kRepeatWithOwned = 2;

using binary::In;
using binary::kRecordBytesMin;
using binary::Out;
// The kind of a commit, unless it is 0. A release that does not know a kind refuses the commit.
constexpr std::uint8_t kCommitRerouted = 1;  // never raises the origin's mark either
constexpr std::uint8_t kCommitKeepsMark = 2;
constexpr std::uint8_t kCommitStepUnit = 4;    // times the CommitStep, added to the kind
constexpr std::uint8_t kCommitWithIds = 0x80;  // added to the kind

// Added to the mode of a settle request that has more than a mode and a delay.
constexpr std::uint8_t kSettleWithTerms = 0x80;
// The byte that may follow the handles of a nack.
constexpr std::uint8_t kNackUnseen = 1;
constexpr std::uint8_t kNackDelayed = 2;  // followed by the delay in milliseconds
// A delay may follow this, and kNackUnseen.
constexpr std::uint8_t kNackWithReason = 3;

void put(Out& out, const ReceiptHandle& h) {
  out.number(h.partition.value());
  out.number(h.offset.value());
  out.u64(h.nonce);
}
constexpr std::size_t kHandleBytesMin = 10;
ReceiptHandle take_handle(In& in) {
  ReceiptHandle h;
  h.partition = in.partition();
  h.offset = Offset(in.number());
  h.nonce = in.u64();
  return h;
}

void put(Out& out, FairRank rank) {
  out.u8(rank.priority);
  out.number(rank.leases);
}
FairRank take_rank(In& in) { return {in.u8(), in.u32()}; }

void require_priority(In& in, std::uint8_t priority) {
  if (priority < kFirstPriority || priority > kLastPriority) in.fail();
}

constexpr std::uint8_t kTermsOvertake = 4;
void put(Out& out, const FairTerms& terms) {
  put(out, terms.worst);
  out.u8(static_cast<std::uint8_t>(terms.turn) | (terms.overtakes ? kTermsOvertake : 0));
}
FairTerms take_terms(In& in) {
  const FairRank worst = take_rank(in);
  const std::uint8_t bits = in.u8();
  const FairTerms terms{worst, static_cast<FairTerms::Turn>(bits % kTermsOvertake),
                        bits >= kTermsOvertake};
  if (terms.turn >= FairTerms::Turn::leader) {
    require_priority(in, worst.priority);
  } else if (bits != 0) {
    in.fail();
  }
  if (bits >= 2 * kTermsOvertake) in.fail();
  return terms;
}

void put_idle(Out& out, const FairOffer::Line& line) {
  out.number(static_cast<std::uint64_t>(line.idle.count()));
}
std::chrono::microseconds take_idle(In& in) {
  return std::chrono::microseconds(std::min<std::uint64_t>(in.number(), INT64_MAX));
}

// The bits of the first byte of an OwnerState.
constexpr std::uint8_t kOwnerAttended = 1;
constexpr std::uint8_t kOwnerIsFair = 2;
constexpr std::uint8_t kOwnerHasTenants = 4;
constexpr std::uint8_t kOwnerHasLines = 16;  // followed by their number, and each with its priority

void put(Out& out, const OwnerState& owner) {
  const FairOffer offer = owner.offer.value_or(FairOffer());
  out.u8((owner.attended ? kOwnerAttended : 0) | (owner.offer ? kOwnerIsFair | kOwnerHasLines : 0) |
         (offer.has_tenants ? kOwnerHasTenants : 0));
  if (!owner.offer) return;
  out.u8(static_cast<std::uint8_t>(kLastPriority -
                                   std::ranges::count(offer.lines.each, FairOffer::Line())));
  for (std::uint8_t priority = kFirstPriority; priority <= kLastPriority; ++priority) {
    const FairOffer::Line& line = offer.lines[priority];
    if (line == FairOffer::Line()) continue;
    out.u8(priority);
    for (const std::uint32_t count : {line.partitions, line.keys, line.leases}) out.number(count);
    put_idle(out, line);
    out.number(line.held);
    out.number(line.debt);
  }
}
OwnerState take_owner_state(In& in) {
  const std::uint8_t bits = in.u8();
  OwnerState owner{(bits & kOwnerAttended) != 0};
  if ((bits & kOwnerIsFair) == 0) return owner;
  FairOffer& offer = owner.offer.emplace();
  offer.has_tenants = (bits & kOwnerHasTenants) != 0;
  for (int left = (bits & kOwnerHasLines) != 0 ? in.u8() : 0; left > 0; --left) {
    const std::uint8_t priority = in.u8();
    require_priority(in, priority);
    FairOffer::Line& line = offer.lines[std::clamp(priority, kFirstPriority, kLastPriority)];
    line = {in.u32(), in.u32(), in.u32(), take_idle(in), in.u32(), in.u32()};
  }
  return owner;
}

std::size_t weight(const StoredRecord& r) { return r.bytes() + 64; }

// 0 stands for none.
void put_duration(Out& out, std::optional<std::chrono::milliseconds> duration) {
  out.number(duration ? static_cast<std::uint64_t>(duration->count()) : 0);
}
std::optional<std::chrono::milliseconds> take_visibility(In& in) {
  const std::uint64_t ms = in.number();
  if (std::cmp_greater(ms, kVisibilityMax.count())) in.fail();
  if (ms == 0 || !in.ok()) return std::nullopt;
  return std::chrono::milliseconds(ms);
}

// Values on the wire are those of Errc; 0 is success.
Result<void> outcome_of(std::uint8_t code, std::string text) {
  if (code == 0) return ok();
  const bool known = code <= static_cast<std::uint8_t>(kErrcLast);
  return Error(known ? static_cast<Errc>(code) : Errc::internal, std::move(text));
}

// A record of a commit, with views into the call's body.
struct SentRecord {
  Sequence sequence{0};
  PartitionId partition{0};
  UnixMillis accepted_at{0};
  std::string_view key, payload, attributes;
  MessageId id = {};
};

void add_records(CommitCall& call, std::span<const SentRecord> records) {
  call.batch.records.reserve(records.size());
  while (!records.empty()) {
    MessageBlock::Size size;
    for (const SentRecord& r : records) {
      if (!size.add(r.payload.size(), r.key.size() + r.attributes.size())) break;
    }
    MessageBlock block(size);
    for (const SentRecord& r : records.first(size.messages)) {
      auto message = block.add(r.payload);
      message->incarnation = call.batch.incarnation;
      message->topic = call.partition.topic;
      message->partition = r.partition;
      message->accepted_at = r.accepted_at;
      message->key = r.key;
      message->id = r.id;
      if (!r.attributes.empty()) message->attributes = r.attributes;
      call.batch.records.push_back({r.sequence, std::move(message)});
    }
    records = records.subspan(size.messages);
  }
}

}  // namespace

std::string encode(const CommitCall& call) {
  Out out;
  std::size_t bytes = 64 + call.partition.topic.size();
  for (const CommitRecord& r : call.batch.records) {
    bytes += r.message->bytes() + 64;
  }
  out.reserve(bytes);
  out.string(call.partition.topic);
  out.number(call.partition.partition.value());
  out.u64(call.batch.incarnation.value());
  out.number(call.batch.assignment_index.value());
  out.u64(call.batch.origin.value());
  const bool with_ids = std::ranges::any_of(
      call.batch.records, [](const CommitRecord& r) { return !r.message->id.empty(); });
  const int kind = call.batch.rerouted     ? kCommitRerouted
                   : call.batch.keeps_mark ? kCommitKeepsMark
                                           : 0;
  const int step = static_cast<int>(call.batch.step) * kCommitStepUnit;
  out.u8(static_cast<std::uint8_t>(kind | step | (with_ids ? kCommitWithIds : 0)));
  out.number(call.batch.records.size());
  for (const CommitRecord& r : call.batch.records) {
    out.number(r.sequence.value());
    out.number(r.message->partition.value());
    out.u64(static_cast<std::uint64_t>(r.message->accepted_at.value()));
    out.string(r.message->key);
    out.string(r.message->payload);
    if (with_ids) put_id_and_attributes(out, *r.message);
  }
  return out.take();
}

Result<CommitCall> decode_commit(std::string_view body) {
  In in("commit", body);
  CommitCall call;
  call.partition.topic = in.topic();
  call.partition.partition = in.partition();
  call.batch.incarnation = Incarnation(in.u64());
  call.batch.assignment_index = RaftIndex(in.number());
  call.batch.origin = OriginId(in.u64());
  const std::uint8_t first = in.u8();
  const bool with_ids = (first & kCommitWithIds) != 0;
  const int kind = first % kCommitStepUnit;
  call.batch.step = static_cast<CommitStep>((first & ~kCommitWithIds) / kCommitStepUnit);
  if (kind > kCommitKeepsMark || call.batch.step > CommitStep::redrive) in.fail();
  call.batch.rerouted = kind == kCommitRerouted;
  call.batch.keeps_mark = kind == kCommitKeepsMark;
  const std::size_t count = in.count(12);
  std::vector<SentRecord> records;
  records.reserve(count);
  for (Sequence previous{0}; records.size() < count && in.ok();) {
    SentRecord& r = records.emplace_back();
    r.sequence = Sequence(in.number());
    r.partition = in.partition();
    r.accepted_at = UnixMillis(static_cast<std::int64_t>(in.u64()));
    r.key = in.view();
    r.payload = in.view();
    if (with_ids) take_id_and_attributes(in, r);
    if (r.sequence <= std::exchange(previous, r.sequence)) in.fail();
  }
  // An empty batch without an origin waits for the earlier ones.
  if (count == 0 && call.batch.origin != OriginId(0)) in.fail();
  NARAD_TRY(in.finish());
  add_records(call, records);
  return call;
}

std::string encode(const CommitOutcome& outcome) {
  Out out;
  out.number(outcome.first.value());
  out.number(outcome.appended);
  out.number(outcome.known);
  if (!outcome.places.empty()) out.number(outcome.places.size());
  for (const Placement& place : outcome.places) {
    out.number(place.offset.value());
    out.string(place.id.view());
    out.u8(place.duplicate ? 1 : 0);
  }
  return out.take();
}

Result<CommitOutcome> decode_commit_outcome(std::string_view body) {
  In in("commit outcome", body);
  CommitOutcome outcome;
  outcome.first = Offset(in.number());
  outcome.appended = in.u32();
  outcome.known = in.u32();
  outcome.places.resize(in.has_trailer() ? in.count(3 + MessageId::kBytes) : 0);
  for (Placement& place : outcome.places)
    place = {Offset(in.number()), MessageId::from_bytes(in.view()), in.flag()};
  NARAD_TRY(in.finish());
  return outcome;
}

std::string encode(const ConsumeCall& call) {
  Out out;
  out.string(call.topic);
  out.u64(call.incarnation.value());
  out.u8(call.partition ? 1 : 0);
  out.number(call.partition ? call.partition->value() : 0);
  out.number(call.max);
  const bool has_attempt = call.attempt.id != 0 || call.id != 0;
  if (call.bytes_max != 0 || call.visibility || has_attempt) out.number(call.bytes_max);
  if (call.visibility || has_attempt) put_duration(out, call.visibility);
  if (has_attempt) {
    out.number(call.attempt.id);
    const bool has_owned = call.attempt.repeats && !call.owned.empty();
    out.u8(has_owned ? kRepeatWithOwned : static_cast<std::uint8_t>(call.attempt.repeats));
    if (has_owned) {
      out.number(call.owned.size());
      for (const PartitionId partition : call.owned) out.number(partition.value());
    }
  }
  if (call.id != 0) out.number(call.id);
  const bool has_terms = call.id != 0 && (call.fair != FairTerms() || call.holder);
  if (has_terms || (call.id != 0 && call.takes_exhausted)) out.u8(call.takes_exhausted ? 1 : 0);
  if (has_terms) {
    put(out, call.fair);
    if (call.holder) put(out, *call.holder);
  }
  return out.take();
}

Result<ConsumeCall> decode_consume(std::string_view body) {
  In in("consume", body);
  ConsumeCall call;
  call.topic = in.topic();
  call.incarnation = Incarnation(in.u64());
  const bool pinned = in.flag();
  const PartitionId partition = in.partition();
  if (pinned) call.partition = partition;
  call.max = in.u32();
  if (call.max == 0 || call.max > kItemsMax) in.fail();
  if (in.has_trailer()) call.bytes_max = in.number();
  if (in.has_trailer()) call.visibility = take_visibility(in);
  if (in.has_trailer()) {
    call.attempt.id = in.number();
    const std::uint8_t kind = in.u8();
    if (kind > kRepeatWithOwned) in.fail();
    call.attempt.repeats = kind != 0;
    for (std::size_t left = kind == kRepeatWithOwned ? in.count(1) : 0; left > 0; --left)
      call.owned.push_back(in.partition());
  }
  if (in.has_trailer()) call.id = in.number();
  call.takes_exhausted = call.id != 0 && in.has_trailer() && in.flag();
  if (call.id != 0 && in.has_trailer()) call.fair = take_terms(in);
  if (call.id != 0 && in.has_trailer()) call.holder = take_holder(in);
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const std::vector<LeasedRecord>& records, DeliveryLimits limits,
                   const OwnerState& owner) {
  const bool has_state = owner != OwnerState();
  Out out;
  std::size_t bytes = 16;
  for (const LeasedRecord& r : records) bytes += weight(r.record) + 24;
  out.reserve(bytes);
  out.number(records.size());
  for (const LeasedRecord& r : records) {
    put(out, r.handle);
    put(out, r.record);
  }
  const bool has_receives =
      std::ranges::any_of(records, [](const LeasedRecord& r) { return r.uncounted_receives != 0; });
  if (!records.empty() && records.front().delivery_count != 0) {
    for (const LeasedRecord& r : records) out.number(r.delivery_count);
    if (has_state || has_receives ||
        std::ranges::any_of(records, [](const LeasedRecord& r) { return !r.record.id.empty(); })) {
      for (const LeasedRecord& r : records) put_id_and_attributes(out, r.record);
    }
  }
  if (records.empty() && (limits != 0 || has_state)) out.u8(limits);
  if ((has_state || has_receives) && (records.empty() || records.front().delivery_count != 0)) {
    put(out, owner);
    for (std::size_t i = 0; has_receives && i < records.size(); ++i)
      out.number(records[i].uncounted_receives);
  }
  return out.take();
}

Result<std::vector<LeasedRecord>> decode_leased(std::string_view body, DeliveryLimits* limits,
                                                OwnerState* owner) {
  In in("leased records", body);
  std::vector<LeasedRecord> records;
  const std::size_t count = in.count(kHandleBytesMin + kRecordBytesMin);
  records.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    LeasedRecord r;
    r.handle = take_handle(in);
    r.record = take_record(in);
    records.push_back(std::move(r));
  }
  if (in.has_trailer()) {
    for (LeasedRecord& r : records) r.delivery_count = in.u32();
  }
  if (in.has_trailer()) {
    for (LeasedRecord& r : records) take_id_and_attributes(in, r.record);
    const DeliveryLimits reached = records.empty() ? in.u8() : 0;
    if (limits != nullptr) *limits |= reached;
  }
  const OwnerState state = in.has_trailer() ? take_owner_state(in) : OwnerState();
  if (owner != nullptr) *owner = state;
  if (in.has_trailer()) {
    for (LeasedRecord& r : records) r.uncounted_receives = in.u32();
  }
  NARAD_TRY(in.finish());
  return records;
}

std::string encode(const SettleCall& call) {
  const Settlement& how = call.how;
  Out out;
  out.string(call.topic);
  out.u64(call.incarnation.value());
  const bool release = how.mode == SettleMode::release;
  const auto mode = static_cast<std::uint8_t>(release ? SettleMode::nack : how.mode);
  out.u8(how.needs_queue_level() ? mode | kSettleWithTerms : mode);
  out.number(call.handles.size());
  for (const ReceiptHandle& h : call.handles) put(out, h);
  if (how.needs_queue_level()) {
    out.u8(how.late ? 1 : 0);
    put_duration(out, how.visibility);
    out.string(how.reason);
  }
  if (release) {
    out.u8(kNackUnseen);
    if (how.delay) put_duration(out, how.delay);
  } else if (how.mode == SettleMode::nack && !how.reason.empty()) {
    out.u8(kNackWithReason);
    out.string(how.reason);
    if (how.delay) put_duration(out, how.delay);
  } else if (how.mode == SettleMode::nack && how.delay) {
    out.u8(kNackDelayed);
    put_duration(out, how.delay);
  }
  return out.take();
}

Result<SettleCall> decode_settle(std::string_view body) {
  In in("settle", body);
  SettleCall call;
  Settlement& how = call.how;
  call.topic = in.topic();
  call.incarnation = Incarnation(in.u64());
  const std::uint8_t mode = in.u8();
  const bool with_terms = (mode & kSettleWithTerms) != 0;
  how.mode = static_cast<SettleMode>(mode & ~kSettleWithTerms);
  if (how.mode > SettleMode::nack && !(with_terms && how.mode == SettleMode::reject)) in.fail();
  const std::size_t count = in.count(kHandleBytesMin);
  call.handles.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) call.handles.push_back(take_handle(in));
  if (with_terms) {
    how.late = in.flag();
    how.visibility = take_visibility(in);
    how.reason = in.string();
    if (!how.needs_queue_level()) in.fail();
  }
  const std::uint8_t kind = how.mode == SettleMode::nack && in.has_trailer() ? in.u8() : 0;
  if (kind == kNackUnseen) how.mode = SettleMode::release;
  if (kind == kNackWithReason) how.reason = in.string();
  if (how.reason.size() > kRejectReasonBytesMax) in.fail();
  if (kind == kNackDelayed ||
      ((kind == kNackUnseen || kind == kNackWithReason) && in.has_trailer())) {
    const std::uint64_t delay_ms = in.number();
    if (std::cmp_greater(delay_ms, kRedeliveryDelayMax.count())) in.fail();
    if (in.ok()) how.delay = std::chrono::milliseconds(delay_ms);
  }
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const RevokeCall& call) {
  Out out;
  out.string(call.topic);
  out.u64(call.incarnation.value());
  out.number(call.partitions.size());
  for (const PartitionId partition : call.partitions) out.number(partition.value());
  out.number(call.calls.size());
  for (const std::uint64_t id : call.calls) out.number(id);
  out.number(call.handles.size());
  for (const ReceiptHandle& h : call.handles) put(out, h);
  return out.take();
}

Result<RevokeCall> decode_revoke(std::string_view body) {
  In in("revoke", body);
  RevokeCall call{in.topic(), Incarnation(in.u64())};
  for (std::size_t left = in.count(1); left > 0 && in.ok(); --left)
    call.partitions.push_back(in.partition());
  for (std::size_t left = in.count(1); left > 0 && in.ok(); --left)
    call.calls.push_back(in.number());
  for (std::size_t left = in.count(kHandleBytesMin); left > 0 && in.ok(); --left)
    call.handles.push_back(take_handle(in));
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const std::vector<Result<void>>& outcomes) {
  Out out;
  out.number(outcomes.size());
  for (const Result<void>& r : outcomes) {
    out.u8(r ? 0 : static_cast<std::uint8_t>(r.error().code()));
    out.string(r ? std::string_view() : std::string_view(r.error().text()));
  }
  const auto was_acked = [](const Result<void>& r) { return !r && is_already_acked(r.error()); };
  if (std::ranges::any_of(outcomes, was_acked)) {
    for (const Result<void>& r : outcomes) out.u8(was_acked(r) ? 1 : 0);
  }
  return out.take();
}

Result<std::vector<Result<void>>> decode_settled(std::string_view body) {
  In in("settled", body);
  std::vector<Result<void>> outcomes;
  const std::size_t count = in.count(2);
  outcomes.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    const std::uint8_t code = in.u8();
    Result<void>& outcome = outcomes.emplace_back(outcome_of(code, in.string()));
    if (!outcome) outcome = reasons::from_settle_result(outcome.error());
  }
  if (in.has_trailer()) {
    for (Result<void>& r : outcomes) {
      if (in.u8() == 1 && !r && r.error().code() == Errc::gone) r = already_acked();
    }
  }
  NARAD_TRY(in.finish());
  return outcomes;
}

std::string encode(const ReplayCall& call) {
  Out out;
  out.string(call.partition.topic);
  out.number(call.partition.partition.value());
  out.u64(call.incarnation.value());
  out.number(call.offset.value());
  return out.take();
}

Result<ReplayCall> decode_replay(std::string_view body) {
  In in("replay", body);
  ReplayCall call;
  call.partition.topic = in.topic();
  call.partition.partition = in.partition();
  call.incarnation = Incarnation(in.u64());
  call.offset = Offset(in.number());
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const std::optional<StoredRecord>& record) {
  Out out;
  out.u8(record ? 1 : 0);
  if (record) {
    out.reserve(weight(*record));
    put(out, *record);
    if (!record->id.empty()) put_id_and_attributes(out, *record);
  }
  return out.take();
}

Result<std::optional<StoredRecord>> decode_replayed(std::string_view body) {
  In in("replayed record", body);
  std::optional<StoredRecord> record;
  if (in.flag()) record = take_record(in);
  if (record && in.has_trailer()) take_id_and_attributes(in, *record);
  NARAD_TRY(in.finish());
  return record;
}

std::string encode(const StatsCall& call) {
  Out out;
  out.string(call.topic);
  out.u64(call.incarnation.value());
  out.number(call.partitions.size());
  for (PartitionId p : call.partitions) out.number(p.value());
  out.u8(1);  // release 0.15.0 reports the consumers only on request
  return out.take();
}

Result<StatsCall> decode_stats(std::string_view body) {
  In in("stats", body);
  StatsCall call;
  call.topic = in.topic();
  call.incarnation = Incarnation(in.u64());
  const std::size_t count = in.count(1);
  call.partitions.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) call.partitions.push_back(in.partition());
  (void)in.u8();
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const std::vector<PartitionStat>& stats) {
  Out out;
  out.number(stats.size());
  for (const PartitionStat& s : stats) {
    out.number(s.index.value());
    out.number(s.segments);
    out.number(s.oldest_offset.value());
    out.number(s.next_offset.value());
    out.number(s.high_watermark.value());
    out.number(s.size_bytes);
    out.u64(static_cast<std::uint64_t>(s.oldest_segment_at_s));
  }
  for (const PartitionStat& s : stats) {
    if (!s.consumers) break;
    out.number(s.consumers->committed_offset.value());
    out.number(s.consumers->backlog);
    out.number(s.consumers->in_flight);
  }
  // Only replicated and tiered partitions wait, so every node that is sent this trailer can read
  // it.
  const auto waits = [](const PartitionStat& s) { return s.consumers && !s.commits_wait.empty(); };
  // Likewise, only tiered partitions have an upload lag. Its trailer follows that of the waits.
  const bool incomplete = std::ranges::any_of(
      stats, [](const PartitionStat& s) { return s.consumers && !s.consumers->complete; });
  const bool retries = incomplete || std::ranges::any_of(stats, [](const PartitionStat& s) {
                         return s.consumers && s.consumers->delayed + s.consumers->exhausted != 0;
                       });
  const bool lags = retries || std::ranges::any_of(stats, [](const PartitionStat& s) {
                      return s.consumers && (s.upload_lag_bytes != 0 || s.upload_lag_ms != 0);
                    });
  if (lags || std::ranges::any_of(stats, waits)) {
    for (const PartitionStat& s : stats) out.string(s.commits_wait);
  }
  if (lags) {
    for (const PartitionStat& s : stats) {
      out.number(s.upload_lag_bytes);
      out.number(s.upload_lag_ms);
    }
  }
  for (const PartitionStat& s : stats) {
    if (!retries || !s.consumers) break;
    out.number(s.consumers->delayed);
    out.number(s.consumers->exhausted);
  }
  for (const PartitionStat& s : stats) {
    if (!incomplete || !s.consumers) break;
    out.u8(s.consumers->complete ? 1 : 0);
  }
  return out.take();
}

Result<std::vector<PartitionStat>> decode_stats_answer(std::string_view body) {
  In in("partition stats", body);
  std::vector<PartitionStat> stats;
  const std::size_t count = in.count(14);
  stats.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    PartitionStat s;
    s.index = in.partition();
    s.segments = in.number();
    s.oldest_offset = Offset(in.number());
    s.next_offset = Offset(in.number());
    s.high_watermark = Offset(in.number());
    s.size_bytes = in.number();
    s.oldest_segment_at_s = static_cast<std::int64_t>(in.u64());
    stats.push_back(s);
  }
  if (in.has_trailer()) {
    for (PartitionStat& s : stats) {
      s.consumers = ConsumerProgress{Offset(in.number()), in.number(), in.number()};
    }
  }
  if (in.has_trailer()) {
    for (PartitionStat& s : stats) s.commits_wait = in.string();
  }
  if (in.has_trailer()) {
    for (PartitionStat& s : stats) {
      s.upload_lag_bytes = in.number();
      s.upload_lag_ms = in.number();
    }
  }
  if (in.has_trailer()) {
    for (PartitionStat& s : stats) {
      if (!s.consumers) break;
      s.consumers->delayed = in.number();
      s.consumers->exhausted = in.number();
    }
  }
  if (in.has_trailer()) {
    for (PartitionStat& s : stats) {
      if (s.consumers) s.consumers->complete = in.u8() != 0;
    }
  }
  NARAD_TRY(in.finish());
  return stats;
}

std::string encode(const InterestCall& call) {
  Out out;
  out.number(call.ttl_ms);
  out.number(call.topics.size());
  for (const std::string& t : call.topics) out.string(t);
  return out.take();
}

Result<InterestCall> decode_interest(std::string_view body) {
  In in("interest", body);
  InterestCall call;
  call.ttl_ms = in.number();
  const std::size_t count = in.count(2);
  call.topics.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) call.topics.push_back(in.topic());
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const WakeCall& call) {
  Out out;
  out.number(call.topics.size());
  for (const WakeCall::Topic& t : call.topics) {
    out.string(t.name);
    out.number(t.records);
  }
  if (std::ranges::any_of(call.topics, [](const auto& t) { return t.partition.has_value(); })) {
    for (const WakeCall::Topic& t : call.topics) {
      out.u8(t.partition ? 1 : 0);
      if (t.partition) out.number(t.partition->value());
    }
  }
  return out.take();
}

Result<WakeCall> decode_wake(std::string_view body) {
  In in("wake-up", body);
  WakeCall call;
  const std::size_t count = in.count(3);
  call.topics.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    WakeCall::Topic topic;
    topic.name = in.topic();
    topic.records = in.number();
    call.topics.push_back(std::move(topic));
  }
  if (in.has_trailer()) {
    for (WakeCall::Topic& topic : call.topics) {
      if (in.flag()) topic.partition = in.partition();
    }
  }
  NARAD_TRY(in.finish());
  return call;
}

std::string encode_error(const Error& error) { return encode_error(error, 0); }

std::optional<std::uint32_t> decode_unavailable_partitions(std::string_view body) {
  auto document = json::Document::parse(std::string(body), 4);
  if (!document) return std::nullopt;
  return json::get<std::uint32_t>(document.value().root(), "unavailable_partitions");
}

std::string encode_error(const Error& error, std::uint32_t unavailable_partitions) {
  json::Writer w;
  w.begin_object();
  w.member("code", to_string(error.code())).member("error", error.text());
  w.member("reasons", reasons::encode(error));
  if (unavailable_partitions > 0) w.member("unavailable_partitions", unavailable_partitions);
  w.end_object();
  return w.take();
}

Error decode_error(std::string_view body) {
  constexpr std::size_t kTextMax = 2'000;
  const Error odd(Errc::internal, std::string(body.substr(0, kTextMax)));
  auto document = json::Document::parse(std::string(body), 4);
  if (!document) return odd;
  const json::Value root = document.value().root();
  const auto code = json::get<std::string_view>(root, "code");
  const auto text = json::get<std::string_view>(root, "error");
  if (!code || !text) return odd;
  const std::string_view list = json::get<std::string_view>(root, "reasons").value_or("");
  for (std::uint8_t c = 1; c <= static_cast<std::uint8_t>(kErrcLast); ++c) {
    if (to_string(static_cast<Errc>(c)) != *code) continue;
    const Error error(static_cast<Errc>(c), std::string(*text));
    return reasons::decode(error, list);
  }
  return odd;
}

}  // namespace narad::wire
