#include "internal/messages/broker/remote_owners.h"

#include <utility>

#include <algorithm>
#include "internal/core/wire/refusal.h"
#include "internal/messages/formats/backup_json.h"
#include "pkg/base/text.h"

namespace narad::broker {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kChangeDeadline = 10s;
constexpr Nanos kReadDeadline = 5s;
constexpr Nanos kRevokeDeadline = 1500ms;
constexpr Nanos kWakeDeadline = 2s;
// Larger bodies travel on a connection of their own: the small ones would wait behind them.
constexpr std::size_t kQuickBytes = 64 * 1024;
constexpr std::uint32_t kQuickRecords = 16;  // limits a consume, whose response size is unknown

// This node knows the partition, so the metadata of one of the two is behind.
Error unless_unknown(const std::string& node, const Error& error) {
  if (error.code() != Errc::not_found) return error;
  return Error(Errc::not_owner,
               cat("node ", node, " does not know the partition; retry: ", error.text()));
}

Result<std::vector<Result<void>>> read_outcomes(const std::string& node, std::string_view body) {
  NARAD_TRY(std::vector<Result<void>> outcomes, wire::decode_settled(body));
  for (Result<void>& outcome : outcomes) {
    if (!outcome) outcome = unless_unknown(node, outcome.error());
  }
  return outcomes;
}

Error refusal(const std::string& node, const http::Response& response) {
  const Error error = wire::error_of_refusal(response.status, response.body);
  if (error.has(wire::kDeclined))
    return error.with_code(Errc::unreachable)
        .with_reason(kNotSent)
        .with_context(cat("node ", node));
  return unless_unknown(node, error);
}

}  // namespace

Task<Result<std::string>> RemoteOwners::ask(std::string node, peer::Lane lane, std::string target,
                                            std::string body, Nanos deadline,
                                            std::uint32_t* unavailable) {
  if (lane == peer::Lane::quick && body.size() > kQuickBytes) lane = peer::Lane::data;
  peer::Call call(http::Method::post, std::move(target), std::move(body));
  if (call.target == "/peer/v1/wake") call.otherwise = peer::Lane::control;
  // A response that is arriving is not late.
  call.on_progress = [&progress = progress_[node]] { ++progress; };
  auto answer = co_await caller_.call(node, lane, std::move(call), deadline);
  if (!answer) {
    const bool not_sent = answer.error().code() == Errc::unavailable;
    const Error error(Errc::unreachable,
                      cat("node ", node, " did not answer: ", answer.error().text()));
    co_return not_sent ? error.with_reason(kNotSent) : error;
  }
  if (answer.value().status == 200) co_return std::move(answer.value().body);
  if (unavailable != nullptr) {
    *unavailable = wire::decode_unavailable_partitions(answer.value().body).value_or(*unavailable);
  }
  co_return refusal(node, answer.value());
}

Task<Result<CommitOutcome>> RemoteOwners::commit(std::string node, wire::CommitCall call,
                                                 Nanos deadline) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::quick, "/peer/v1/commit",
                                       wire::encode(call), deadline));
  co_return wire::decode_commit_outcome(body);
}

Task<Result<std::vector<LeasedMessage>>> RemoteOwners::consume(
    std::string node, wire::ConsumeCall call, Nanos deadline, std::uint32_t* unavailable,
    DeliveryLimits* limits, wire::OwnerState* state) {
  const auto lane = call.max <= kQuickRecords ? peer::Lane::quick : peer::Lane::data;
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), lane, "/peer/v1/consume",
                                       wire::encode(call), deadline, unavailable));
  NARAD_CO_TRY(auto records, wire::decode_leased(body, limits, state));
  std::vector<LeasedMessage> messages;
  messages.reserve(records.size());
  for (auto& r : records) {
    messages.push_back({std::move(r.record), r.handle, r.delivery_count});
    messages.back().uncounted_receives = r.uncounted_receives;
  }
  co_return messages;
}

Task<Result<std::vector<Result<void>>>> RemoteOwners::settle(std::string node,
                                                             wire::SettleCall call) {
  const std::size_t count = call.handles.size();
  NARAD_CO_TRY(auto body, co_await ask(node, peer::Lane::quick, "/peer/v1/settle",
                                       wire::encode(call), kReadDeadline));
  NARAD_CO_TRY(auto outcomes, read_outcomes(node, body));
  if (outcomes.size() != count) {
    co_return Error(Errc::internal, cat("the settle request had ", count,
                                        " handles, but the number of outcomes in the response is ",
                                        outcomes.size()));
  }
  co_return outcomes;
}

Task<Result<std::vector<Result<void>>>> RemoteOwners::revoke(std::string node,
                                                             wire::RevokeCall call) {
  NARAD_CO_TRY(auto body, co_await ask(node, peer::Lane::quick, "/peer/v1/revoke",
                                       wire::encode(call), kRevokeDeadline));
  co_return read_outcomes(node, body);
}

Task<Result<std::optional<StoredRecord>>> RemoteOwners::replay(std::string node,
                                                               wire::ReplayCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/replay",
                                       wire::encode(call), kReadDeadline));
  co_return wire::decode_replayed(body);
}

Task<Result<std::vector<PartitionStat>>> RemoteOwners::stats(std::string node,
                                                             wire::StatsCall call) {
  const std::string owner = node;
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/stats",
                                       wire::encode(call), kReadDeadline));
  NARAD_CO_TRY(auto answer, wire::decode_stats_answer(body));
  std::vector<PartitionStat> stats;
  stats.reserve(answer.size());
  for (const wire::PartitionStat& s : answer) {
    stats.push_back({s.index, s.segments, s.oldest_offset, s.next_offset, s.high_watermark,
                     s.size_bytes, s.oldest_segment_at_s, owner});
    stats.back().consumers = s.consumers;
    stats.back().commits_wait = s.commits_wait;
    stats.back().upload_lag_bytes = s.upload_lag_bytes;
    stats.back().upload_lag_ms = s.upload_lag_ms;
  }
  co_return stats;
}

Task<Result<PeekPage>> RemoteOwners::peek(std::string node, wire::PeekCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/peek",
                                       wire::encode(call), kReadDeadline));
  co_return wire::decode_peek_page(body);
}

Task<Result<std::uint64_t>> RemoteOwners::wait_for_wal(std::string node, wire::WalWaitCall call) {
  const Nanos wait = std::chrono::milliseconds(call.wait_ms);
  const Nanos deadline = wait + std::clamp<Nanos>(wait / 2, 1s, kReadDeadline);
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/wal-wait",
                                       wire::encode(call), deadline));
  co_return wire::decode_count(body);
}

Task<Result<std::uint64_t>> RemoteOwners::purge(std::string node, wire::PurgeCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/purge",
                                       wire::encode(call), kChangeDeadline));
  co_return wire::decode_count(body);
}

Task<Result<wire::DiscardProgress>> RemoteOwners::discard(std::string node,
                                                          wire::DiscardCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/discard",
                                       wire::encode(call), kChangeDeadline));
  co_return wire::decode_discard_progress(body);
}

Task<Result<PartitionPositions>> RemoteOwners::backup_positions(std::string node, BackupCall call) {
  NARAD_CO_TRY(auto body,
               co_await ask(std::move(node), peer::Lane::data, "/peer/v1/backup/positions",
                            json::encode(call, formats::describe_backup_call), kChangeDeadline));
  co_return json::decode<PartitionPositions>({.what = "the positions"}, body,
                                             formats::describe_positions);
}

// The owner may have to wait for the object store.
Task<Result<std::string>> RemoteOwners::backup_records(std::string node, BackupCall call) {
  return ask(std::move(node), peer::Lane::data, "/peer/v1/backup/records",
             json::encode(call, formats::describe_backup_call), kChangeDeadline);
}

Task<Result<PeekPage>> RemoteOwners::search(std::string node, wire::SearchCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/search",
                                       wire::encode(call), kReadDeadline));
  co_return wire::decode_peek_page(body);
}

Task<Result<std::uint64_t>> RemoteOwners::change(std::string node, wire::ChangeCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/change",
                                       wire::encode(call), kChangeDeadline));
  co_return wire::decode_count(body);
}

Task<Result<std::uint64_t>> RemoteOwners::wait_span(std::string node, wire::WaitSpanCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/wait-span",
                                       wire::encode(call), kWakeDeadline));
  co_return wire::decode_count(body);
}

Task<Result<ExpiringCount>> RemoteOwners::expiring(std::string node, wire::ExpiringCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/expiring",
                                       wire::encode(call), kReadDeadline));
  co_return wire::decode_expiring_count(body);
}

Task<Result<KeyList>> RemoteOwners::keys(std::string node, wire::KeysCall call) {
  NARAD_CO_TRY(auto body, co_await ask(std::move(node), peer::Lane::data, "/peer/v1/keys",
                                       wire::encode(call), kReadDeadline));
  co_return wire::decode_key_list(body);
}

Task<Result<void>> RemoteOwners::interest(std::string node, wire::InterestCall call) {
  NARAD_CO_TRY(co_await ask(std::move(node), peer::Lane::control, "/peer/v1/interest",
                            wire::encode(call), kWakeDeadline));
  co_return ok();
}

Task<Result<void>> RemoteOwners::wake(std::string node, wire::WakeCall call) {
  NARAD_CO_TRY(co_await ask(std::move(node), peer::Lane::quick, "/peer/v1/wake", wire::encode(call),
                            kWakeDeadline));
  co_return ok();
}

Task<bool> RemoteOwners::ping(std::string node, Nanos deadline) {
  peer::Call call(http::Method::get, "/peer/v1/who");
  const auto answer =
      co_await caller_.call(std::move(node), peer::Lane::control, std::move(call), deadline);
  co_return answer.has_value();
}

}  // namespace narad::broker
