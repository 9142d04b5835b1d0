#include "internal/placement/moves/host/promote_calls.h"

#include <functional>
#include <utility>

#include "internal/cluster/metastore/move_requests.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/placement/moves/destination/promotion_rules.h"
#include "pkg/base/text.h"

namespace narad::moves::host {
namespace {

// The deadline allows for the destination's barrier and its query of the leader, which take up to
// 5 s each. Runner::promote() fails only before it changes anything, so every error is sent as 409.
// A 5xx status then always means that the outcome is unknown.
constexpr peer::Rpc<wire::PromoteRequest, wire::Promotion> kPromote{
    {.path = "/peer/v1/moves/promote",
     .lane = peer::Lane::control,
     .deadline = kPromoteDeadline + std::chrono::seconds(12),
     .error_status = 409},
    {wire::encode, wire::decode_promote_request},
    {wire::encode, wire::decode_promotion, peer::kJsonBody}};

}  // namespace

void add_promote_route(peer::Server& server, Runner& runner) {
  peer::serve(server, kPromote, std::bind_front(&Runner::promote, &runner));
}

Task<Result<wire::Promotion>> ask_to_promote(peer::Caller& caller, std::string node,
                                             wire::PromoteRequest request) {
  const auto failed = [&](bool maybe_executed, std::string_view why) {
    if (!maybe_executed || !request.accept_loss) {
      return Error(Errc::unavailable, cat("the destination ", node, ": ", why));
    }
    return Error(Errc::unknown_outcome,
                 cat("the destination ", node, " may or may not promote its copy: ", why,
                     "; see narad cluster moves"));
  };
  const auto sent = co_await peer::send(caller, node, kPromote, kPromote.request.encode(request));
  if (!sent) co_return failed(sent.error().code() == Errc::unknown_outcome, sent.error().text());
  const http::Response& response = sent.value();
  if (response.status != 200) {
    const Error said = wire::decode_error(response.body);
    if (said.code() == Errc::not_found) co_return said;
    co_return failed(response.status >= 500, said.text());
  }
  auto promotion = kPromote.response.decode(response.body);
  if (!promotion) co_return failed(true, promotion.error().text());
  co_return promotion;
}

Task<Result<wire::Promotion>> promote_at_destination(metastore::Proposer& metastore,
                                                     std::string self, Runner* runner,
                                                     peer::Caller* peers,
                                                     wire::PromoteRequest request) {
  NARAD_CO_TRY(co_await metastore.barrier(metastore::kOrderBarrier));
  NARAD_CO_TRY(wire::Promotion plan, check_promotable_move(*metastore.view(), request));
  if (plan.outcome == wire::PromoteOutcome::refused) co_return plan;
  if (peers == nullptr) co_return Error(Errc::unavailable, "this node has no peers");
  if (plan.target == self) co_return co_await runner->promote(std::move(request));
  co_return co_await ask_to_promote(*peers, std::move(plan.target), std::move(request));
}

}  // namespace narad::moves::host
