// The part of Operations that removes a Raft server that has no member record.
//
// Such a server reports no release, so it keeps the feature level from rising. Its removal is only
// a change of the Raft configuration, which needs no level.
#include <utility>

#include "internal/cluster/membership/controller.h"
#include "internal/cluster/membership/voters.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/placement/balancer/leader_calls.h"
#include "internal/placement/balancer/operations.h"
#include "pkg/base/text.h"

namespace narad::placement {
namespace {

// The status of every error that the leader returns. The body has the error's code.
constexpr int kRefused = 409;

Error leader_changed() { return {Errc::unavailable, "the leader has just changed: try again"}; }

}  // namespace

Task<Result<ForgottenServer>> Operations::forget(std::string node) {
  if (node.size() > raft::kNodeNameBytesMax || !is_utf8(node)) {
    co_return Error(Errc::not_found, "the Raft configuration has no server with that id");
  }
  const cluster::RaftView raft = consensus_.raft();
  if (raft.leads) co_return co_await forget_as_leader(std::move(node));
  if (raft.leader.empty() || raft.leader == node_ || caller_ == nullptr) {
    co_return Error(Errc::unavailable, "no metadata leader is known at the moment");
  }
  std::string request = wire::encode(ForgottenServer{node});
  NARAD_CO_TRY(const auto response,
               co_await peer::send(*caller_, raft.leader, rpc::kForget, std::move(request),
                                   options_.pass_deadline));
  if (response.status == 200) co_return wire::decode_forgotten_server(response.body);
  if (response.status == kRefused) co_return wire::decode_error(response.body);
  co_return Error(Errc::unavailable, cat("leader ", raft.leader,
                                         " responded: ", wire::decode_error(response.body).text()));
}

// If the server registers between the check and the change, its next heartbeat is refused and it
// joins again, as a non-voter.
Task<Result<ForgottenServer>> Operations::forget_as_leader(std::string node) {
  NARAD_CO_TRY(const metastore::ViewPtr view, co_await fresh_view());
  const cluster::RaftView raft = consensus_.raft();
  if (!raft.leads) co_return leader_changed();
  NARAD_CO_TRY(const raft::Member server,
               cluster::check_forget(cluster::inputs_of(raft, cluster::VoterInputs{}.voters_max),
                                     *view, node));
  raft::ConfigurationChange change{raft::ConfigurationChange::Kind::remove, server.replica, ""};
  const Result<> removed = co_await consensus_.propose_change(std::move(change));
  if (!removed && removed.error().code() == Errc::not_leader) co_return leader_changed();
  if (!removed) co_return removed.error();
  const bool voter = server.role == raft::MemberRole::voter;
  NARAD_LOG_INFO(env_.log, "Raft server without a member record removed", {"node", node},
                 {"role", voter ? "voter" : "non-voter"});
  co_return ForgottenServer{std::move(node), voter};
}

Task<http::Response> Operations::serve_forget(Operations* self, std::string body) {
  Result<ForgottenServer> server = wire::decode_forgotten_server(body);
  if (server) {
    std::string node = server.value().id;
    server = co_await self->forget_as_leader(std::move(node));
  }
  if (!server) co_return http::json_response(kRefused, wire::encode_error(server.error()));
  co_return http::json_response(200, wire::encode(server.value()) + "\n");
}

}  // namespace narad::placement
