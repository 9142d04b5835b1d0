#include "internal/messages/broker/peer_routes.h"

#include <functional>
#include <utility>

#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/status.h"
#include "internal/messages/broker/owner_calls.h"

namespace narad::broker {
namespace {

http::Response refuse(const Error& error, std::uint32_t unavailable_partitions = 0) {
  return http::json_response(wire::status_of(error.code()),
                             wire::encode_error(error, unavailable_partitions));
}

Task<http::Response> consume(LocalBroker* local, http::Request request) {
  auto call = wire::decode_consume(request.body);
  if (!call) co_return refuse(call.error());
  wire::ConsumeCall& c = call.value();
  if (auto owns = local->check_owns(c.topic, c.incarnation, c.owned); !owns)
    co_return refuse(owns.error());
  std::uint32_t unavailable = 0;
  DeliveryLimits limits = 0;
  const LeaseTerms terms{c.bytes_max, c.visibility,      &limits, true,    c.attempt,
                         c.id,        c.takes_exhausted, c.fair,  c.holder};
  auto found =
      co_await local->consume(c.topic, c.incarnation, c.partition, c.max, &unavailable, terms);
  if (!found) co_return refuse(found.error(), unavailable);
  std::vector<wire::LeasedRecord> records;
  records.reserve(found.value().size());
  for (auto& m : found.value()) {
    records.push_back({m.handle, std::move(m.record), m.delivery_count, m.uncounted_receives});
  }
  wire::OwnerState state{local->is_attended(c.incarnation)};
  if (!c.partition) state.offer = local->fair_offer(c.topic, c.incarnation);
  co_return peer::success_response(wire::encode(records, limits, state));
}

Task<Result<std::vector<wire::PartitionStat>>> stats(LocalBroker* local, wire::StatsCall c) {
  NARAD_CO_TRY(const auto found,
               co_await local->stats(std::move(c.topic), c.incarnation, std::move(c.partitions)));
  std::vector<wire::PartitionStat> out;
  out.reserve(found.size());
  for (const auto& s : found) {
    out.push_back({s.index, s.segments, s.oldest_offset, s.next_offset, s.high_watermark,
                   s.size_bytes, s.oldest_segment_at_s});
    out.back().consumers = s.consumers;
    out.back().commits_wait = s.commits_wait;
    out.back().upload_lag_bytes = s.upload_lag_bytes;
    out.back().upload_lag_ms = s.upload_lag_ms;
  }
  co_return out;
}

}  // namespace

void add_broker_routes(peer::Server& server, LocalBroker& local, LongPollNotifier& notifier) {
  using peer::serve;
  serve(server, rpc::kCommit, [&local](wire::CommitCall c) {
    return local.commit(std::move(c.partition), std::move(c.batch));
  });
  server.route(rpc::kConsume, [&local](const peer::Sender&, http::Request request) {
    return consume(&local, std::move(request));
  });
  serve(server, rpc::kSettle, [&local](wire::SettleCall c) {
    return local.settle(std::move(c.topic), c.incarnation, std::move(c.handles), std::move(c.how));
  });
  serve(server, rpc::kRevoke, std::bind_front(&LocalBroker::revoke, &local));
  serve(server, rpc::kReplay, [&local](wire::ReplayCall c) {
    return local.replay(std::move(c.partition), c.incarnation, c.offset);
  });
  serve(server, rpc::kStats, std::bind_front(stats, &local));
  serve(server, rpc::kPeek, [&local](wire::PeekCall c) {
    return local.peek(std::move(c.partition), c.incarnation, std::move(c.range));
  });
  serve(server, rpc::kPurge, std::bind_front(&LocalBroker::purge, &local));
  serve(server, rpc::kDiscard, std::bind_front(&LocalBroker::discard, &local));
  serve(server, rpc::kBackupPositions, std::bind_front(&LocalBroker::backup_positions, &local));
  serve(server, rpc::kBackupRecords, std::bind_front(&LocalBroker::backup_records, &local));
  serve(server, rpc::kSearch, [&local](wire::SearchCall c) { return local.search(std::move(c)); });
  serve(server, rpc::kChange, std::bind_front(&LocalBroker::change, &local));
  serve(server, rpc::kWaitSpan, std::bind_front(&LocalBroker::wait_span, &local));
  serve(server, rpc::kExpiring, std::bind_front(&LocalBroker::expiring, &local));
  serve(server, rpc::kKeys, std::bind_front(&LocalBroker::keys, &local));
  serve(server, rpc::kInterest, [&notifier](const peer::Sender& from, const wire::InterestCall& c) {
    notifier.interested(from.node_id, c);
    return peer::Empty();
  });
  serve(server, rpc::kWake, [&notifier](const peer::Sender& from, const wire::WakeCall& c) {
    notifier.woken(from.node_id, c);
    return peer::Empty();
  });
}

}  // namespace narad::broker
