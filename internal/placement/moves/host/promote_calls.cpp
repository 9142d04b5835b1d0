#include "internal/placement/moves/host/promote_calls.h"

#include <utility>

#include "internal/cluster/metastore/move_requests.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/placement/moves/destination/promotion_rules.h"
#include "pkg/base/text.h"

namespace narad::moves::host {
namespace {

constexpr std::string_view kPath = "/peer/v1/moves/promote";
// The destination also makes a barrier and queries the leader, for up to 5 s each.
constexpr Nanos kCallDeadline = kPromoteDeadline + std::chrono::seconds(12);

// Runner::promote() fails only before it changes anything, so every error is sent as 409. A 5xx
// status then always means that the outcome is unknown.
Task<http::Response> serve(Runner* runner, http::Request request) {
  auto decoded = wire::decode_promote_request(request.body);
  if (!decoded) co_return http::json_response(400, wire::encode_error(decoded.error()));
  const auto promotion = co_await runner->promote(std::move(decoded.value()));
  if (!promotion) co_return http::json_response(409, wire::encode_error(promotion.error()));
  co_return http::json_response(200, wire::encode(promotion.value()));
}

}  // namespace

void add_promote_route(peer::Server& server, Runner& runner) {
  server.route(cat("POST ", kPath), peer::Lane::control,
               [&runner](peer::Sender, http::Request r) { return serve(&runner, std::move(r)); });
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
  peer::Call call(http::Method::post, std::string(kPath), wire::encode(request));
  const auto sent = co_await caller.call(node, peer::Lane::control, std::move(call), kCallDeadline);
  if (!sent) co_return failed(sent.error().code() == Errc::unknown_outcome, sent.error().text());
  const http::Response& response = sent.value();
  if (response.status != 200) {
    const Error said = wire::decode_error(response.body);
    if (said.code() == Errc::not_found) co_return said;
    co_return failed(response.status >= 500, said.text());
  }
  auto promotion = wire::decode_promotion(response.body);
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
