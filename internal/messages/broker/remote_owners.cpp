#include "internal/messages/broker/remote_owners.h"

#include <utility>

#include "internal/cluster/peer/shared_calls.h"
#include "internal/core/wire/refusal.h"
#include "internal/messages/broker/owner_calls.h"
#include "pkg/base/assert.h"
#include "pkg/base/text.h"

namespace narad::broker {
namespace {

// Larger bodies travel on a connection of their own: the small ones would wait behind them.
constexpr std::size_t kQuickBytes = 64 * 1024;
constexpr std::uint32_t kQuickRecords = 16;  // limits a consume, whose response size is unknown

// This node knows the partition, so the metadata of one of the two is behind.
Error unless_unknown(const std::string& node, const Error& error) {
  if (error.code() != Errc::not_found) return error;
  return Error(Errc::not_owner,
               cat("node ", node, " does not know the partition; retry: ", error.text()));
}

using SettleOutcomes = std::vector<Result<void>>;

Result<SettleOutcomes> checked_outcomes(const std::string& node, Result<SettleOutcomes> decoded) {
  NARAD_TRY(SettleOutcomes outcomes, std::move(decoded));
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

Task<Result<std::string>> RemoteOwners::send(std::string node, const peer::Procedure& procedure,
                                             std::string body, Sending how) {
  NARAD_ASSERT(how.deadline || procedure.deadline > Nanos(0), procedure.path);
  const Nanos deadline = how.deadline.value_or(procedure.deadline);
  const bool is_large = how.has_large_response || body.size() > kQuickBytes;
  const peer::Lane lane = is_large && peer::has_frames(procedure.lane)
                              ? procedure.other_lane.value_or(procedure.lane)
                              : procedure.lane;
  peer::Call call = procedure.call(std::move(body));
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
  if (how.unavailable != nullptr) {
    *how.unavailable =
        wire::decode_unavailable_partitions(answer.value().body).value_or(*how.unavailable);
  }
  co_return refusal(node, answer.value());
}

Task<Result<std::vector<LeasedMessage>>> RemoteOwners::consume(
    std::string node, wire::ConsumeCall call, Nanos deadline, std::uint32_t* unavailable,
    DeliveryLimits* limits, wire::OwnerState* state) {
  const Sending how{deadline, call.max > kQuickRecords, unavailable};
  NARAD_CO_TRY(auto body, co_await send(std::move(node), rpc::kConsume, wire::encode(call), how));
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
  // Every ack of another node's message passes here, so this saves the coroutine frame of ask().
  NARAD_CO_TRY(auto body, co_await send(node, rpc::kSettle, rpc::kSettle.request.encode(call), {}));
  NARAD_CO_TRY(auto outcomes, checked_outcomes(node, rpc::kSettle.response.decode(body)));
  if (outcomes.size() != count) {
    co_return Error(Errc::internal, cat("the settle request had ", count,
                                        " handles, but the number of outcomes in the response is ",
                                        outcomes.size()));
  }
  co_return outcomes;
}

Task<Result<std::vector<Result<void>>>> RemoteOwners::revoke(std::string node,
                                                             wire::RevokeCall call) {
  co_return checked_outcomes(node, co_await ask(node, rpc::kRevoke, std::move(call)));
}

Task<Result<std::vector<PartitionStat>>> RemoteOwners::stats(std::string node,
                                                             wire::StatsCall call) {
  NARAD_CO_TRY(const auto answer, co_await ask(node, rpc::kStats, std::move(call)));
  std::vector<PartitionStat> stats;
  stats.reserve(answer.size());
  for (const wire::PartitionStat& s : answer) {
    stats.push_back({s.index, s.segments, s.oldest_offset, s.next_offset, s.high_watermark,
                     s.size_bytes, s.oldest_segment_at_s, node});
    stats.back().consumers = s.consumers;
    stats.back().commits_wait = s.commits_wait;
    stats.back().upload_lag_bytes = s.upload_lag_bytes;
    stats.back().upload_lag_ms = s.upload_lag_ms;
  }
  co_return stats;
}

Task<bool> RemoteOwners::ping(std::string node, Nanos deadline) {
  const auto answer = co_await peer::send(caller_, std::move(node), peer::kWho, {}, deadline);
  co_return answer.has_value();
}

}  // namespace narad::broker
