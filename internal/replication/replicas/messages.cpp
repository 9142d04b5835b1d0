#include "internal/replication/replicas/messages.h"

#include "pkg/base/bytes.h"
#include "pkg/seglog/control.h"

namespace narad::replication {
namespace {

constexpr std::uint8_t kBodyVersion = 1;
constexpr int kAsksConsumers = 1;
constexpr int kStoresConsumers = 2;
constexpr int kHasChunkAge = 4;
constexpr int kHasLeases = 8;
constexpr int kAsksLeases = 16;
constexpr int kHasSettled = 32;
constexpr int kHasStandIns = 64;
constexpr int kLacksStandIns = 128;
// Of a state that has `lacks_older_than`.
constexpr std::uint8_t kStateVersionWithStragglers = 2;
// Of a state that has `space` too.
constexpr std::uint8_t kStateVersionWithSpace = 3;

void write_text(ByteWriter& out, std::string_view text) {
  out.varint(text.size());
  out.bytes(as_bytes(text));
}

std::string read_text(ByteReader& in) { return to_text(in.bytes(in.varint())); }

void write_position(ByteWriter& out, const seglog::Position& at) {
  out.varint(at.segment.value());
  out.varint(at.byte);
  out.varint(at.offset.value());
}

seglog::Position read_position(ByteReader& in) {
  return {Offset(in.varint()), in.varint(), Offset(in.varint())};
}

void write_ref(ByteWriter& out, const ReplicaRef& ref) {
  out.u8(kBodyVersion);
  write_text(out, ref.id.topic);
  out.u32(ref.id.partition.value());
  out.u64(ref.incarnation.value());
  write_text(out, ref.disk);
  out.varint(ref.epoch.value());
}

ReplicaRef read_ref(ByteReader& in) {
  if (in.u8() != kBodyVersion) in.fail();
  return {{read_text(in), PartitionId(in.u32())},
          Incarnation(in.u64()),
          read_text(in),
          RaftIndex(in.varint())};
}

template <class T>
Result<T> if_well_formed(const ByteReader& in, T value) {
  if (in.ok()) return value;
  return Error(Errc::invalid_argument, "a message between replicas is malformed");
}

}  // namespace

std::string encode(const ReplicaRef& ref) {
  Bytes bytes;
  ByteWriter out(bytes);
  write_ref(out, ref);
  if (ref.leases) {
    out.varint(ref.leases->epoch);
    out.varint(ref.leases->sequence);
  }
  return to_text(bytes);
}

Result<ReplicaRef> decode_ref(std::string_view body) {
  ByteReader in(as_bytes(body));
  ReplicaRef ref = read_ref(in);
  if (in.ok() && in.remaining() > 0) ref.leases = delivery::LeaseVersion{in.varint(), in.varint()};
  return if_well_formed(in, std::move(ref));
}

std::string encode(const ReplicaState& state) {
  Bytes bytes;
  ByteWriter out(bytes);
  const std::uint8_t version = state.space                           ? kStateVersionWithSpace
                               : state.lacks_older_than != Offset(0) ? kStateVersionWithStragglers
                                                                     : kBodyVersion;
  out.u8(version);
  if (version != kBodyVersion) out.varint(state.lacks_older_than.value());
  if (state.space) {
    out.varint(state.space->total);
    out.varint(state.space->available);
  }
  out.u64(state.log.value());
  out.varint(state.last_epoch.value());
  write_position(out, state.end);
  out.varint(state.committed.value());
  for (const bool flag : {state.failing, state.matched, state.took_consumers}) out.u8(flag ? 1 : 0);
  if (!state.consumers) return to_text(bytes);
  out.u64(state.consumers->digest);
  out.u8(state.consumers->stored ? 1 : 0);
  write_text(out, state.consumers->own);
  if (!state.leases) return to_text(bytes);
  out.varint(state.leases->sequence);
  write_text(out, state.leases->offer);
  if (state.leases->suspect) out.u8(1);
  return to_text(bytes);
}

Result<ReplicaState> decode_state(std::string_view body) {
  ByteReader in(as_bytes(body));
  const std::uint8_t version = in.u8();
  if (version < kBodyVersion || version > kStateVersionWithSpace) in.fail();
  const Offset lacks_older_than(version != kBodyVersion ? in.varint() : 0);
  std::optional<ReplicaSpace> space;
  if (version == kStateVersionWithSpace) space = ReplicaSpace{in.varint(), in.varint()};
  ReplicaState state{LogId(in.u64()),     RaftIndex(in.varint()), read_position(in),
                     Offset(in.varint()), in.u8() != 0,           in.u8() != 0,
                     in.u8() != 0};
  state.lacks_older_than = lacks_older_than;
  state.space = space;
  if (in.ok() && in.remaining() > 0)
    state.consumers = HeldConsumers{in.u64(), in.u8() != 0, read_text(in)};
  if (in.ok() && in.remaining() > 0)
    state.leases = HeldLeases{in.varint(), read_text(in), in.remaining() > 0 && in.u8() != 0};
  return if_well_formed(in, std::move(state));
}

std::string encode(const AppendCall& call) {
  Bytes bytes;
  ByteWriter out(bytes);
  write_ref(out, call.to);
  out.u64(call.log.value());
  for (const Offset offset : {call.oldest, call.committed, call.end}) out.varint(offset.value());
  seglog::write_markers(out, call.markers);
  out.u8(call.throttled ? 1 : 0);
  write_text(out, call.consumers);
  out.u8(call.chunk ? 1 : 0);
  // These flags come last, and are left out if nothing needs them.
  const int flags =
      (call.asks_consumers ? kAsksConsumers : 0) | (call.stores_consumers ? kStoresConsumers : 0) |
      (call.chunk_age_ms != 0 ? kHasChunkAge : 0) | (call.leases ? kHasLeases : 0) |
      (call.asks_leases ? kAsksLeases : 0) | (call.settled_below != Offset(0) ? kHasSettled : 0) |
      (call.stand_ins_end != Offset(0) ? kHasStandIns : 0) |
      (call.lacks_stand_ins ? kLacksStandIns : 0);
  Bytes last;
  if (flags != 0 || call.keep_free != 0) ByteWriter(last).u8(static_cast<std::uint8_t>(flags));
  if (call.chunk_age_ms != 0) ByteWriter(last).varint(call.chunk_age_ms);
  if (call.leases) {
    ByteWriter leases(last);
    for (const std::uint64_t number :
         {call.leases->version.epoch, call.leases->version.sequence, call.leases->after})
      leases.varint(number);
    write_text(leases, call.leases->bytes);
  }
  if (call.settled_below != Offset(0)) ByteWriter(last).varint(call.settled_below.value());
  if (call.stand_ins_end != Offset(0)) ByteWriter(last).varint(call.stand_ins_end.value());
  if (call.keep_free != 0) ByteWriter(last).varint(call.keep_free);  // no flag is left for it
  const std::string trailer = to_text(last);
  if (!call.chunk) return to_text(bytes) + trailer;
  write_position(out, call.chunk->from);
  out.varint(call.chunk->end.value());
  out.u8(call.chunk->damaged ? 1 : 0);
  out.varint(call.chunk->bytes.size());
  std::string body;
  body.reserve(bytes.size() + call.chunk->bytes.size() + trailer.size());
  body.append(as_chars(bytes)).append(as_chars(call.chunk->bytes)).append(trailer);
  return body;
}

Result<AppendCall> decode_append(std::string_view body) {
  ByteReader in(as_bytes(body));
  AppendCall call;
  call.to = read_ref(in);
  call.log = LogId(in.u64());
  for (Offset* offset : {&call.oldest, &call.committed, &call.end}) *offset = Offset(in.varint());
  call.markers = seglog::read_markers(in);
  call.throttled = in.u8() != 0;
  call.consumers = read_text(in);
  if (in.u8() != 0) {
    seglog::Chunk& chunk = call.chunk.emplace();
    chunk.from = read_position(in);
    chunk.end = Offset(in.varint());
    chunk.damaged = in.u8() != 0;
    const ByteView frames = in.bytes(in.varint());
    chunk.bytes.assign(frames.begin(), frames.end());
  }
  const std::uint8_t flags = in.ok() && in.remaining() > 0 ? in.u8() : 0;
  call.asks_consumers = (flags & kAsksConsumers) != 0;
  call.stores_consumers = (flags & kStoresConsumers) != 0;
  if ((flags & kHasChunkAge) != 0) call.chunk_age_ms = in.varint();
  call.asks_leases = (flags & kAsksLeases) != 0;
  if ((flags & kHasLeases) != 0)
    call.leases = delivery::LeaseUpdate{{in.varint(), in.varint()}, in.varint(), read_text(in)};
  if ((flags & kHasSettled) != 0) call.settled_below = Offset(in.varint());
  if ((flags & kHasStandIns) != 0) call.stand_ins_end = Offset(in.varint());
  call.lacks_stand_ins = (flags & kLacksStandIns) != 0;
  if (in.ok() && in.remaining() > 0) call.keep_free = in.varint();
  if (call.settled_below > call.oldest) in.fail();
  const bool own_epoch_last = call.markers.empty() || call.markers.back().epoch == call.to.epoch;
  if (call.to.epoch == RaftIndex(0) || call.log == LogId(0) || !own_epoch_last) in.fail();
  return if_well_formed(in, std::move(call));
}

}  // namespace narad::replication
