#include "internal/cluster/membership/proposal_forwarder.h"

#include <utility>

#include "internal/cluster/peer/rpc.h"
#include "pkg/base/text.h"

namespace narad::cluster {
namespace {

// A proposal may still be applied after its sender gives up, so the handler is not cancelled.
constexpr peer::Procedure kPropose{
    .path = "/peer/v1/propose",
    .lane = peer::Lane::control,
    .options = {.body_bytes_max = 8u << 20, .runs_to_its_end = true}};

Task<http::Response> serve_proposal(metastore::Metastore* metastore, http::Request request) {
  // The caller's own deadline, which the server enforces, may end the request earlier.
  constexpr Nanos kDeadline = std::chrono::seconds(30);
  http::Response response;
  response.body = co_await metastore->serve_forwarded(std::move(request.body), kDeadline);
  response.content_type = "application/octet-stream";
  co_return response;
}

}  // namespace

void ProposalForwarder::add_route(peer::Server& server, metastore::Metastore& metastore) {
  server.route(kPropose, [&metastore](peer::Sender, http::Request r) {
    return serve_proposal(&metastore, std::move(r));
  });
}

Task<Result<std::string>> ProposalForwarder::forward(std::string leader, std::string body,
                                                     Nanos deadline) {
  NARAD_CO_TRY(auto response,
               co_await peer::send(peers_, std::move(leader), kPropose, std::move(body), deadline));
  if (response.status == 200) co_return std::move(response.body);
  // The peer server itself refused the call, or the deadline passed in the handler.
  const Errc code = response.status >= 500 ? Errc::unknown_outcome : Errc::unavailable;
  co_return Error(code,
                  cat("the leader responded with status ", response.status, ": ", response.body));
}

}  // namespace narad::cluster
