#include "internal/cluster/membership/proposal_forwarder.h"

#include <utility>

#include "pkg/base/text.h"

namespace narad::cluster {
namespace {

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
  peer::RouteOptions proposals;
  proposals.body_bytes_max = 8u << 20;
  // A proposal may still be applied after its sender gives up, so the handler is not cancelled.
  proposals.runs_to_its_end = true;
  server.route(
      "POST /peer/v1/propose", peer::Lane::control,
      [&metastore](peer::Sender, http::Request r) {
        return serve_proposal(&metastore, std::move(r));
      },
      proposals);
}

Task<Result<std::string>> ProposalForwarder::forward(std::string leader, std::string body,
                                                     Nanos deadline) {
  peer::Call call(http::Method::post, "/peer/v1/propose", std::move(body));
  NARAD_CO_TRY(auto response, co_await peers_.call(std::move(leader), peer::Lane::control,
                                                   std::move(call), deadline));
  if (response.status == 200) co_return std::move(response.body);
  // The peer server itself refused the call, or the deadline passed in the handler.
  const Errc code = response.status >= 500 ? Errc::unknown_outcome : Errc::unavailable;
  co_return Error(code,
                  cat("the leader responded with status ", response.status, ": ", response.body));
}

}  // namespace narad::cluster
