#include "internal/operations/admin/member_barrier.h"

#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"

namespace narad::admin {
namespace {

// The call has no bodies. The status is 204 once the node has caught up.
constexpr peer::Procedure kCatchUp{
    .path = "/peer/v1/catch-up", .lane = peer::Lane::control, .deadline = std::chrono::seconds(2)};

Task<http::Response> serve_barrier(metastore::Proposer& metastore) {
  const auto passed = co_await metastore.barrier(kCatchUp.deadline);
  co_return passed ? http::empty_response(204) : http::error_response(503, passed.error().text());
}

}  // namespace

MemberBarrier::MemberBarrier(Env& env, std::string node_id, metastore::Proposer& metastore,
                             peer::Caller* peers)
    : node_id_(std::move(node_id)),
      metastore_(metastore),
      peers_(peers),
      asking_(env, [peers](std::string node, Nanos deadline) {
        return peer::send(*peers, std::move(node), kCatchUp, {}, deadline);
      }) {}

void MemberBarrier::add_route(peer::Server& server, metastore::Proposer& metastore) {
  server.route(kCatchUp,
               [&metastore](peer::Sender, http::Request) { return serve_barrier(metastore); });
}

Task<std::vector<std::string>> MemberBarrier::wait() {
  std::vector<std::string> asked, unconfirmed;
  metastore_.view()->members.for_each([&](const auto& member) {
    if (member->id == node_id_) return;
    const bool alive = peers_ != nullptr && member->status == metastore::MemberStatus::alive;
    (alive ? asked : unconfirmed).push_back(member->id);
  });
  const auto answers = co_await asking_.ask(std::move(asked), kCatchUp.deadline);
  for (const auto& [node, answer] : answers) {
    if (!answer || answer.value().status != 204) unconfirmed.push_back(node);
  }
  co_return unconfirmed;
}

}  // namespace narad::admin
