#include "internal/messages/broker/peer_routes.h"

#include <utility>

#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/status.h"
#include "internal/messages/formats/backup_json.h"

namespace narad::broker {
namespace {

http::Response answer(std::string body) {
  http::Response response;
  response.body = std::move(body);
  response.content_type = "application/octet-stream";
  return response;
}
http::Response refuse(const Error& error, std::uint32_t unavailable_partitions = 0) {
  return http::json_response(wire::status_of(error.code()),
                             wire::encode_error(error, unavailable_partitions));
}

Task<http::Response> commit(LocalBroker* local, http::Request request) {
  auto call = wire::decode_commit(request.body);
  if (!call) co_return refuse(call.error());
  std::string().swap(request.body);  // decoded: a large batch is not held twice
  auto outcome =
      co_await local->commit(std::move(call.value().partition), std::move(call.value().batch));
  if (!outcome) co_return refuse(outcome.error());
  co_return answer(wire::encode(outcome.value()));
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
  co_return answer(wire::encode(records, limits, state));
}

Task<http::Response> settle(LocalBroker* local, http::Request request) {
  auto call = wire::decode_settle(request.body);
  if (!call) co_return refuse(call.error());
  wire::SettleCall& c = call.value();

  auto outcomes = co_await local->settle(std::move(c.topic), c.incarnation, std::move(c.handles),
                                         std::move(c.how));
  co_return answer(wire::encode(outcomes));
}

Task<http::Response> revoke(LocalBroker* local, http::Request request) {
  auto call = wire::decode_revoke(request.body);
  if (!call) co_return refuse(call.error());
  co_return answer(wire::encode(co_await local->revoke(std::move(call.value()))));
}

Task<http::Response> replay(LocalBroker* local, http::Request request) {
  auto call = wire::decode_replay(request.body);
  if (!call) co_return refuse(call.error());
  wire::ReplayCall& c = call.value();
  auto record = co_await local->replay(std::move(c.partition), c.incarnation, c.offset);
  if (!record) co_return refuse(record.error());
  co_return answer(wire::encode(record.value()));
}

Task<http::Response> stats(LocalBroker* local, http::Request request) {
  auto call = wire::decode_stats(request.body);
  if (!call) co_return refuse(call.error());
  wire::StatsCall& c = call.value();
  auto found = co_await local->stats(std::move(c.topic), c.incarnation, std::move(c.partitions));
  if (!found) co_return refuse(found.error());
  std::vector<wire::PartitionStat> out;
  out.reserve(found.value().size());
  for (const auto& s : found.value()) {
    out.push_back({s.index, s.segments, s.oldest_offset, s.next_offset, s.high_watermark,
                   s.size_bytes, s.oldest_segment_at_s});
    out.back().consumers = s.consumers;
    out.back().commits_wait = s.commits_wait;
    out.back().upload_lag_bytes = s.upload_lag_bytes;
    out.back().upload_lag_ms = s.upload_lag_ms;
  }
  co_return answer(wire::encode(out));
}

Task<http::Response> peek(LocalBroker* local, http::Request request) {
  auto call = wire::decode_peek(request.body);
  if (!call) co_return refuse(call.error());
  wire::PeekCall& c = call.value();
  const auto page = co_await local->peek(std::move(c.partition), c.incarnation, c.range);
  co_return page ? answer(wire::encode(page.value())) : refuse(page.error());
}

Task<http::Response> purge(LocalBroker* local, http::Request request) {
  auto call = wire::decode_purge(request.body);
  if (!call) co_return refuse(call.error());
  const auto purged = co_await local->purge(std::move(call.value()));
  co_return purged ? answer(wire::encode_count(purged.value())) : refuse(purged.error());
}

Task<http::Response> discard(LocalBroker* local, http::Request request) {
  auto call = wire::decode_discard(request.body);
  if (!call) co_return refuse(call.error());
  const auto progress = co_await local->discard(std::move(call.value()));
  co_return progress ? answer(wire::encode(progress.value())) : refuse(progress.error());
}

Result<BackupCall> decode_backup_call(std::string_view body) {
  return json::decode<BackupCall>({.what = "the call"}, body, formats::describe_backup_call);
}

Task<http::Response> backup_positions(LocalBroker* local, http::Request request) {
  auto call = decode_backup_call(request.body);
  if (!call) co_return refuse(call.error());
  const auto positions = co_await local->backup_positions(std::move(call.value()));
  if (!positions) co_return refuse(positions.error());
  co_return answer(json::encode(positions.value(), formats::describe_positions));
}

Task<http::Response> backup_records(LocalBroker* local, http::Request request) {
  auto call = decode_backup_call(request.body);
  if (!call) co_return refuse(call.error());
  auto page = co_await local->backup_records(std::move(call.value()));
  co_return page ? answer(std::move(page).value()) : refuse(page.error());
}

Task<http::Response> search(LocalBroker* local, http::Request request) {
  auto call = wire::decode_search(request.body);
  if (!call) co_return refuse(call.error());
  const auto page = co_await local->search(std::move(call.value()));
  co_return page ? answer(wire::encode(page.value())) : refuse(page.error());
}

Task<http::Response> change(LocalBroker* local, http::Request request) {
  auto call = wire::decode_change(request.body);
  if (!call) co_return refuse(call.error());
  const auto changed = co_await local->change(std::move(call.value()));
  co_return changed ? answer(wire::encode_count(changed.value())) : refuse(changed.error());
}

Task<http::Response> wait_span(LocalBroker* local, http::Request request) {
  auto call = wire::decode_wait_span(request.body);
  if (!call) co_return refuse(call.error());
  const auto span = co_await local->wait_span(std::move(call.value()));
  co_return span ? answer(wire::encode_count(span.value())) : refuse(span.error());
}

Task<http::Response> expiring(LocalBroker* local, http::Request request) {
  auto call = wire::decode_expiring(request.body);
  if (!call) co_return refuse(call.error());
  const auto count = co_await local->expiring(std::move(call.value()));
  co_return count ? answer(wire::encode(count.value())) : refuse(count.error());
}

Task<http::Response> keys(LocalBroker* local, http::Request request) {
  auto call = wire::decode_keys(request.body);
  if (!call) co_return refuse(call.error());
  const auto list = co_await local->keys(std::move(call.value()));
  co_return list ? answer(wire::encode(list.value())) : refuse(list.error());
}

Task<http::Response> interest(LongPollNotifier* notifier, peer::Sender sender,
                              http::Request request) {
  auto call = wire::decode_interest(request.body);
  if (!call) co_return refuse(call.error());
  notifier->interested(sender.node_id, call.value());
  co_return answer({});
}

Task<http::Response> wake(LongPollNotifier* notifier, peer::Sender sender, http::Request request) {
  auto call = wire::decode_wake(request.body);
  if (!call) co_return refuse(call.error());
  notifier->woken(sender.node_id, call.value());
  co_return answer({});
}

}  // namespace

void add_broker_routes(peer::Server& server, LocalBroker& local, LongPollNotifier& notifier) {
  using peer::Lane;
  using peer::Sender;
  using Answer = Task<http::Response> (*)(LocalBroker*, http::Request);
  const auto add = [&](std::string_view pattern, Answer handler, peer::RouteOptions options = {}) {
    server.route(
        pattern, {Lane::data, Lane::quick},
        [&local, handler](Sender, http::Request r) { return handler(&local, std::move(r)); },
        options);
  };
  peer::RouteOptions commits;
  commits.body_bytes_max = 32u << 20;  // 4 MiB of records raw, one larger record, and their frame
  // A commit runs to completion even if its sender gives up: stopping half-way would gain nothing.
  commits.runs_to_its_end = true;
  add("POST /peer/v1/commit", commit, commits);
  add("POST /peer/v1/consume", consume);
  // Settling waits at most for a partition to open, so it needs no deadline.
  peer::RouteOptions settlements;
  settlements.runs_to_its_end = true;
  add("POST /peer/v1/settle", settle, settlements);
  add("POST /peer/v1/revoke", revoke, settlements);
  add("POST /peer/v1/replay", replay);
  add("POST /peer/v1/stats", stats);
  add("POST /peer/v1/peek", peek);
  add("POST /peer/v1/purge", purge);
  add("POST /peer/v1/discard", discard);
  add("POST /peer/v1/backup/positions", backup_positions);
  add("POST /peer/v1/backup/records", backup_records);
  add("POST /peer/v1/search", search);
  add("POST /peer/v1/change", change, settlements);
  add("POST /peer/v1/wait-span", wait_span);
  add("POST /peer/v1/expiring", expiring);
  add("POST /peer/v1/keys", keys);
  // Neither waits for anything: no deadline to watch.
  peer::RouteOptions notes;
  notes.runs_to_its_end = true;
  server.route(
      "POST /peer/v1/interest", Lane::control,
      [&notifier](Sender s, http::Request r) {
        return interest(&notifier, std::move(s), std::move(r));
      },
      notes);
  server.route(
      "POST /peer/v1/wake", {Lane::control, Lane::quick, Lane::data},
      [&notifier](Sender s, http::Request r) {
        return wake(&notifier, std::move(s), std::move(r));
      },
      notes);
}

}  // namespace narad::broker
