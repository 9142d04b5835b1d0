#pragma once
// The client for partitions that other nodes own. It encodes a call, sends it to the peer, and
// decodes the response or error. peer_routes.h is the server side. Runs on the node's event loop.
//
// Every call fails with `unreachable` if no complete response arrived in time; the other node may
// or may not have acted, unless the error has kNotSent. Otherwise an error is the one that
// the node returned.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "internal/cluster/peer/peers.h"
#include "internal/core/model/queues/backup_state.h"
#include "internal/core/wire/broker_messages.h"
#include "internal/core/wire/queue_messages.h"
#include "internal/messages/interface/broker.h"

namespace narad::broker {

class RemoteOwners {
 public:
  // `caller` outlives this.
  explicit RemoteOwners(peer::Caller& caller) : caller_(caller) {}

  Task<Result<CommitOutcome>> commit(std::string node, wire::CommitCall call, Nanos deadline);
  // On error, `unavailable` (which may be null) receives the number of partitions that the owner
  // could not read, if the owner reports it.
  Task<Result<std::vector<LeasedMessage>>> consume(std::string node, wire::ConsumeCall call,
                                                   Nanos deadline,
                                                   std::uint32_t* unavailable = nullptr,
                                                   DeliveryLimits* limits = nullptr,
                                                   wire::OwnerState* state = nullptr);
  Task<Result<std::vector<Result<void>>>> settle(std::string node, wire::SettleCall call);
  Task<Result<std::vector<Result<void>>>> revoke(std::string node, wire::RevokeCall call);
  Task<Result<std::optional<StoredRecord>>> replay(std::string node, wire::ReplayCall call);
  Task<Result<std::vector<PartitionStat>>> stats(std::string node, wire::StatsCall call);
  Task<Result<PeekPage>> peek(std::string node, wire::PeekCall call);
  Task<Result<std::uint64_t>> wait_for_wal(std::string node, wire::WalWaitCall call);
  Task<Result<std::uint64_t>> purge(std::string node, wire::PurgeCall call);
  Task<Result<wire::DiscardProgress>> discard(std::string node, wire::DiscardCall call);
  Task<Result<PartitionPositions>> backup_positions(std::string node, BackupCall call);
  Task<Result<std::string>> backup_records(std::string node, BackupCall call);
  Task<Result<PeekPage>> search(std::string node, wire::SearchCall call);
  Task<Result<std::uint64_t>> change(std::string node, wire::ChangeCall call);
  Task<Result<std::uint64_t>> wait_span(std::string node, wire::WaitSpanCall call);
  Task<Result<ExpiringCount>> expiring(std::string node, wire::ExpiringCall call);
  Task<Result<KeyList>> keys(std::string node, wire::KeysCall call);
  Task<Result<void>> interest(std::string node, wire::InterestCall call);
  Task<Result<void>> wake(std::string node, wire::WakeCall call);
  // Returns whether the node responds at all. The call does not wait behind commits.
  Task<bool> ping(std::string node, Nanos deadline);
  // Returns a number that grows while responses of the node are arriving.
  std::uint64_t progress_of(const std::string& node) { return progress_[node]; }

 private:
  Task<Result<std::string>> ask(std::string node, peer::Lane lane, std::string target,
                                std::string body, Nanos deadline,
                                std::uint32_t* unavailable = nullptr);

  peer::Caller& caller_;
  std::map<std::string, std::uint64_t> progress_;
};

}  // namespace narad::broker
