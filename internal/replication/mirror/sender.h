#pragma once
// Sender copies the records of this node's ingress WAL to `min_in_sync - 1` other nodes. Owned by
// the Service; runs on the node's loop. It stores nothing.
#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/peer/peers.h"
#include "internal/messages/ingress/mirroring.h"
#include "internal/replication/mirror/doubted_mirrors.h"
#include "internal/replication/mirror/rules.h"
#include "pkg/async/task_group.h"
#include "pkg/metrics/registry.h"

namespace narad::mirror {

// Returns the number of mirrors that a record of the topic needs; 0 if the topic is gone.
std::uint32_t mirrors_needed(const metastore::State& state, const std::string& topic,
                             Incarnation incarnation);

class Sender final : public ingress::Mirrors {
 public:
  // The references must outlive the sender.
  Sender(Env& env, std::string node_id, metastore::Proposer& metastore, peer::Caller& caller,
         metrics::Registry& registry);

  bool holds_back(const Message& message, std::uint64_t staged_bytes) const override;
  Event& window_changed() override { return window_changed_; }
  bool is_in_doubt(const Message& message) const override;
  Task<Result<void>> find_room(std::span<const MessagePtr> messages) override;
  std::shared_ptr<ingress::GroupCopies> send(OriginId origin, Sequence first,
                                             std::span<const MessagePtr> messages) override;
  // Ends all calls. Copies that are not confirmed by then fail.
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Part;
  class Copies;
  // The writes that need the same number of mirrors. Those that cannot get it delay no others.
  struct Flow {
    std::uint64_t unconfirmed_bytes = 0;
    SendWindow window;
  };

  std::vector<std::string> candidates();
  Task<void> deliver(std::shared_ptr<Part> part);
  void start_writes(const std::shared_ptr<Part>& part, std::size_t count);
  Task<void> write_to(std::shared_ptr<Part> part, std::string node);

  Env& env_;
  const std::string node_id_;
  metastore::Proposer& metastore_;
  peer::Caller& caller_;
  metrics::Counter& extra_writes_;
  metrics::Counter& unconfirmed_;
  std::map<std::string, Nanos> failed_at_;              // by node
  std::map<std::string, std::uint64_t> writing_bytes_;  // by node
  std::array<Flow, kReplicationFactorMax> flows_;       // by that number
  Event window_changed_;
  TaskGroup tasks_;
  DoubtedMirrors doubted_;
};

}  // namespace narad::mirror
