#pragma once
// The client for partitions that other nodes own. It encodes a call, sends it to the peer, and
// decodes the response or error. owner_calls.h describes the calls, and peer_routes.h is the
// server side. Runs on the node's event loop.
//
// Every call fails with `unreachable` if no complete response arrived in time; the other node may
// or may not have acted, unless the error has kNotSent. Otherwise an error is the one that
// the node returned.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "internal/cluster/peer/peers.h"
#include "internal/cluster/peer/rpc.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/messages/interface/broker.h"

namespace narad::broker {

class RemoteOwners {
 public:
  // `caller` outlives this.
  explicit RemoteOwners(peer::Caller& caller) : caller_(caller) {}

  // Makes one of the calls of owner_calls.h. REQUIRES: it has a deadline, or `deadline` is set.
  template <class Request, class Response>
  Task<Result<Response>> ask(std::string node, const peer::Rpc<Request, Response>& rpc,
                             std::type_identity_t<Request> request,
                             std::optional<Nanos> deadline = {}) {
    auto sent = send(std::move(node), rpc, rpc.request.encode(request), {.deadline = deadline});
    NARAD_CO_TRY(const std::string body, co_await std::move(sent));
    co_return rpc.response.decode(body);
  }

  // ---- The calls whose responses are checked or converted.

  // On error, `unavailable` (which may be null) receives the number of partitions that the owner
  // could not read, if the owner reports it.
  Task<Result<std::vector<LeasedMessage>>> consume(std::string node, wire::ConsumeCall call,
                                                   Nanos deadline,
                                                   std::uint32_t* unavailable = nullptr,
                                                   DeliveryLimits* limits = nullptr,
                                                   wire::OwnerState* state = nullptr);
  Task<Result<std::vector<Result<void>>>> settle(std::string node, wire::SettleCall call);
  Task<Result<std::vector<Result<void>>>> revoke(std::string node, wire::RevokeCall call);
  Task<Result<std::vector<PartitionStat>>> stats(std::string node, wire::StatsCall call);

  // Returns whether the node responds at all. The call does not wait behind commits.
  Task<bool> ping(std::string node, Nanos deadline);
  // Returns a number that grows while responses of the node are arriving.
  std::uint64_t progress_of(const std::string& node) { return progress_[node]; }

 private:
  struct Sending {
    std::optional<Nanos> deadline = {};
    bool has_large_response = false;
    std::uint32_t* unavailable = nullptr;  // see consume()
  };
  // Returns the body of a successful response.
  Task<Result<std::string>> send(std::string node, const peer::Procedure& procedure,
                                 std::string body, Sending how);

  peer::Caller& caller_;
  std::map<std::string, std::uint64_t> progress_;
};

}  // namespace narad::broker
