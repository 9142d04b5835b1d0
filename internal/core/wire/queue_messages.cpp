#include "internal/core/wire/queue_messages.h"

#include <algorithm>
#include <utility>
#include "internal/core/model/messages/attributes.h"
#include "internal/core/wire/binary_body.h"

namespace narad::wire {
namespace {

template <class Call>
binary::Out begin_partition_call(const Call& call) {
  binary::Out out;
  out.string(call.partition.topic);
  out.number(call.partition.partition.value());
  out.u64(call.incarnation.value());
  return out;
}

template <class Call>
Call take_partition_call(binary::In& in) {
  Call call;
  call.partition.topic = in.topic();
  call.partition.partition = in.partition();
  call.incarnation = Incarnation(in.u64());
  return call;
}

MessageState take_message_state(binary::In& in) {
  const std::uint8_t state = in.u8();
  if (state >= kMessageStates.size()) in.fail();
  return in.ok() ? kMessageStates[state] : MessageState::ready;
}

MessageId take_wanted_id(binary::In& in) {
  const MessageId id = MessageId::from_bytes(in.view());
  if (id.empty()) in.fail();
  return id;
}

std::string take_filter_text(binary::In& in) {
  std::string text = in.string();
  if (text.size() > kFilterTextBytesMax) in.fail();
  return text;
}

void put_filter(binary::Out& out, const MessageFilter& filter) {
  for (const std::string* text : {&filter.key, &filter.source, &filter.reason, &filter.contains})
    out.string(*text);
  out.u64(filter.cause);
}

MessageFilter take_filter(binary::In& in) {
  return {take_filter_text(in), take_filter_text(in), take_filter_text(in), take_filter_text(in),
          in.u64()};
}

void put_cause(binary::Out& out, std::uint64_t id, Incarnation source, const Cause& cause) {
  out.u64(id);
  out.u64(source.value());
  out.string(cause.source);
  out.u8(cause.rejected ? 1 : 0);
  out.string(cause.detail);
  out.u8(cause.varies ? 1 : 0);
  out.number(cause.messages);
  out.number(cause.ready);
  out.u64(static_cast<std::uint64_t>(cause.first_at.value()));
  out.u64(static_cast<std::uint64_t>(cause.last_at.value()));
}

void take_cause(binary::In& in, CauseCounts& counts) {
  const auto take_time = [&in] { return UnixMillis(static_cast<std::int64_t>(in.u64())); };
  const std::uint64_t id = in.u64();
  const Incarnation source(in.u64());
  const Cause cause{in.string(), in.flag(),   in.string(), in.flag(),
                    in.number(), in.number(), take_time(), take_time()};
  if (cause.messages == 0 || cause.messages > UINT32_MAX || cause.ready > cause.messages) in.fail();
  if (in.ok()) counts.add(id, source, cause);
}

}  // namespace

std::string encode(const PeekCall& call) {
  binary::Out out = begin_partition_call(call);
  out.number(call.range.from.value());
  out.number(call.range.records_max);
  out.number(call.range.bytes_max);
  out.u8(call.range.state ? 1 : 0);
  if (call.range.state) out.u8(static_cast<std::uint8_t>(*call.range.state));
  if (!call.range.is_search()) return out.take();
  put_filter(out, call.range.filter);
  out.u8(call.range.counts ? 1 : 0);
  // Without this byte, release 0.15.0 would group the causes by Grouping::long_numbers.
  if (call.range.counts) out.u8(1);
  return out.take();
}

Result<PeekCall> decode_peek(std::string_view body) {
  binary::In in("peek", body);
  auto call = take_partition_call<PeekCall>(in);
  call.range.from = Offset(in.number());
  call.range.records_max = in.u32();
  call.range.bytes_max = in.number();
  if (in.flag()) call.range.state = take_message_state(in);
  if (in.has_trailer()) {
    call.range.filter = take_filter(in);
    call.range.counts = in.flag();
  }
  if (call.range.records_max > kPeekRecordsMax || call.range.bytes_max > PeekRange().bytes_max) {
    in.fail();
  }
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const PeekPage& page) {
  binary::Out out;
  out.u8(page.next ? 1 : 0);
  if (page.next) out.number(page.next->value());
  out.number(page.records.size());
  for (const PeekedRecord& peeked : page.records) {
    put(out, peeked.record);
    put_id_and_attributes(out, peeked.record);
    out.u8(static_cast<std::uint8_t>(peeked.state));
    out.number(peeked.deliveries);
    out.number(peeked.wait_ms);
  }
  const auto has_more = [](const PeekedRecord& r) {
    return r.behind_key || r.holder || !r.reason.empty();
  };
  if (page.examined == 0 && std::ranges::none_of(page.records, has_more)) return out.take();
  for (const PeekedRecord& peeked : page.records) {
    out.u8(peeked.behind_key ? 1 : 0);
    out.string(peeked.reason);
    out.u8(peeked.holder ? 1 : 0);
    if (peeked.holder) put(out, *peeked.holder);
  }
  out.number(page.examined);
  out.number(page.counts.causes.size() + page.counts.others.size());
  for (const auto& [name, cause] : page.counts.causes)
    put_cause(out, name.first, name.second, cause);
  for (const auto& [source, cause] : page.counts.others) put_cause(out, 0, source, cause);
  return out.take();
}

Result<PeekPage> decode_peek_page(std::string_view body) {
  binary::In in("peeked records", body);
  PeekPage page;
  if (in.flag()) page.next = Offset(in.number());
  for (std::size_t left = in.count(binary::kRecordBytesMin); left > 0 && in.ok(); --left) {
    PeekedRecord& peeked = page.records.emplace_back();
    peeked.record = take_record(in);
    take_id_and_attributes(in, peeked.record);
    peeked.state = take_message_state(in);
    peeked.deliveries = in.u32();
    peeked.wait_ms = in.number();
  }
  if (in.has_trailer()) {
    for (PeekedRecord& peeked : page.records) {
      peeked.behind_key = in.flag();
      peeked.reason = in.string();
      if (in.flag()) peeked.holder = take_holder(in);
    }
    page.examined = in.number();
    for (std::size_t left = in.count(1); left > 0 && in.ok(); --left) take_cause(in, page.counts);
  }
  NARAD_TRY(in.finish());
  return page;
}

std::string encode(const WalWaitCall& call) {
  binary::Out out;
  out.string(call.topic);
  out.u64(call.incarnation.value());
  out.number(call.wait_ms);
  if (call.asks_for_repeats) out.u8(1);
  return out.take();
}

Result<WalWaitCall> decode_wal_wait(std::string_view body) {
  binary::In in("wait for the WAL", body);
  WalWaitCall call{in.topic(), Incarnation(in.u64()), in.u32(), in.has_trailer() && in.u8() != 0};
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const PurgeCall& call) {
  binary::Out out = begin_partition_call(call);
  out.number(call.ownership.value());
  out.u8(call.end ? 1 : 0);
  if (call.end) out.number(call.end->value());
  if (call.forgets_ids) out.u8(1);
  return out.take();
}

Result<PurgeCall> decode_purge(std::string_view body) {
  binary::In in("purge", body);
  auto call = take_partition_call<PurgeCall>(in);
  call.ownership = RaftIndex(in.number());
  if (in.flag()) call.end = Offset(in.number());
  call.forgets_ids = in.has_trailer() && in.flag();
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const DiscardCall& call) {
  binary::Out out = begin_partition_call(call);
  out.number(call.ownership.value());
  put_filter(out, call.filter);
  out.u8(call.state ? 1 : 0);
  if (call.state) out.u8(static_cast<std::uint8_t>(*call.state));
  out.u8(call.dry_run ? 1 : 0);
  out.number(call.from.value());
  out.u8(call.end ? 1 : 0);
  if (call.end) out.number(call.end->value());
  return out.take();
}

Result<DiscardCall> decode_discard(std::string_view body) {
  binary::In in("discard", body);
  auto call = take_partition_call<DiscardCall>(in);
  call.ownership = RaftIndex(in.number());
  call.filter = take_filter(in);
  if (call.filter.empty()) in.fail();
  if (in.flag()) call.state = take_message_state(in);
  call.dry_run = in.flag();
  call.from = Offset(in.number());
  if (in.flag()) call.end = Offset(in.number());
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const DiscardProgress& progress) {
  binary::Out out;
  out.number(progress.records);
  out.number(progress.next.value());
  out.number(progress.end.value());
  return out.take();
}

Result<DiscardProgress> decode_discard_progress(std::string_view body) {
  binary::In in("progress of a discard", body);
  const DiscardProgress progress{in.number(), Offset(in.number()), Offset(in.number())};
  NARAD_TRY(in.finish());
  return progress;
}

std::string encode(const SearchCall& call) {
  const IdSearch& search = call.search;
  binary::Out out = begin_partition_call(call);
  out.number(search.ids.size());
  for (const MessageId& id : search.ids) out.string(id.view());
  out.number(search.from.value());
  out.number(search.end.value());
  out.number(search.records_max);
  out.number(search.bytes_max);
  out.u8(search.with_content ? 1 : 0);
  return out.take();
}

Result<SearchCall> decode_search(std::string_view body) {
  binary::In in("search", body);
  auto call = take_partition_call<SearchCall>(in);
  IdSearch& search = call.search;
  for (std::size_t left = in.count(MessageId::kBytes); left > 0 && in.ok(); --left)
    search.ids.push_back(take_wanted_id(in));
  search.from = Offset(in.number());
  search.end = Offset(in.number());
  search.records_max = in.u32();
  search.bytes_max = in.number();
  search.with_content = in.flag();
  if (search.ids.size() > kSearchIdsMax || search.records_max > kPeekRecordsMax ||
      search.bytes_max > IdSearch().bytes_max)
    in.fail();
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const ChangeCall& call) {
  const MessageChange& change = call.change;
  binary::Out out = begin_partition_call(call);
  out.string(change.id.view());
  out.number(change.offsets.size());
  for (const Offset offset : change.offsets) out.number(offset.value());
  out.u8(change.delay ? 1 : 0);
  if (change.delay) out.number(static_cast<std::uint64_t>(change.delay->count()));
  if (change.force) out.u8(1);
  return out.take();
}

Result<ChangeCall> decode_change(std::string_view body) {
  binary::In in("change of messages", body);
  auto call = take_partition_call<ChangeCall>(in);
  MessageChange& change = call.change;
  change.id = take_wanted_id(in);
  for (std::size_t left = in.count(1); left > 0 && in.ok(); --left)
    change.offsets.emplace_back(in.number());
  if (in.flag()) {
    const std::uint64_t delay_ms = in.number();
    if (std::cmp_greater(delay_ms, kMessageDelayMax.count())) in.fail();
    change.delay = std::chrono::milliseconds(in.ok() ? delay_ms : 0);
  }
  change.force = in.has_trailer() && in.flag();
  if (change.offsets.size() > kSearchIdsMax) in.fail();
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const WaitSpanCall& call) { return begin_partition_call(call).take(); }

Result<WaitSpanCall> decode_wait_span(std::string_view body) {
  binary::In in("wait span", body);
  auto call = take_partition_call<WaitSpanCall>(in);
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const ExpiringCall& call) {
  binary::Out out = begin_partition_call(call);
  out.number(static_cast<std::uint64_t>(call.retention_ms));
  return out.take();
}

Result<ExpiringCall> decode_expiring(std::string_view body) {
  binary::In in("expiring", body);
  auto call = take_partition_call<ExpiringCall>(in);
  call.retention_ms = static_cast<std::int64_t>(in.number());
  if (call.retention_ms <= 0) in.fail();
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const ExpiringCount& count) {
  binary::Out out;
  out.number(count.overdue);
  out.number(count.delayed);
  return out.take();
}

Result<ExpiringCount> decode_expiring_count(std::string_view body) {
  binary::In in("expiring count", body);
  ExpiringCount count;
  count.overdue = in.number();
  count.delayed = in.number();
  NARAD_TRY(in.finish());
  return count;
}

std::string encode(const KeysCall& call) {
  binary::Out out = begin_partition_call(call);
  out.number(call.most);
  out.u8(call.order == KeyOrder::in_flight ? 1 : 0);
  return out.take();
}

Result<KeysCall> decode_keys(std::string_view body) {
  binary::In in("keys", body);
  auto call = take_partition_call<KeysCall>(in);
  call.most = in.u32();
  if (call.most == 0 || call.most > kListedKeysMax) in.fail();
  call.order = in.flag() ? KeyOrder::in_flight : KeyOrder::waiting;
  NARAD_TRY(in.finish());
  return call;
}

std::string encode(const KeyList& list) {
  binary::Out out;
  out.number(list.total);
  out.number(list.unread);
  out.number(list.keys.size());
  for (const KeyLoad& load : list.keys) {
    out.string(load.key);
    out.number(load.waiting);
    out.number(load.in_flight);
    out.number(load.delayed);
    out.u8(load.limits);
  }
  return out.take();
}

Result<KeyList> decode_key_list(std::string_view body) {
  binary::In in("key list", body);
  KeyList list;
  list.total = in.number();
  list.unread = in.number();
  list.keys.resize(in.count(5));
  for (KeyLoad& load : list.keys)
    load = {in.string(), in.number(), in.number(), in.number(), in.u8()};
  NARAD_TRY(in.finish());
  return list;
}

std::string encode_count(std::uint64_t count) {
  binary::Out out;
  out.number(count);
  return out.take();
}

Result<std::uint64_t> decode_count(std::string_view body) {
  binary::In in("count", body);
  const std::uint64_t count = in.number();
  NARAD_TRY(in.finish());
  return count;
}

}  // namespace narad::wire
