#pragma once
// CommitRoom keeps commits out of the disk space that freeing needs to copy stragglers. The rule of
// the ingress WAL cannot: copies to children, dead letters and redrives pass no WAL, and a
// partition may be on another volume or node. Runs on the node's loop.
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>

#include "internal/core/model/disks/room_demand.h"
#include "internal/core/model/messages/message.h"
#include "internal/messages/broker/space_gauge.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

namespace narad::storage {
struct OpenPartition;
}

namespace narad::broker {

class CommitRoom {
 public:
  explicit CommitRoom(Env& env) : env_(env) {}

  // Counts the bytes of a commit until they are on the disk.
  class Claim {
   public:
    Claim(CommitRoom& room, const CommitBatch& batch);
    ~Claim() { *claimed_ -= counted_; }
    Claim(const Claim&) = delete;

    // Whether recent measurements show enough room on the partition's replicas.
    bool is_known_to_fit(const storage::OpenPartition& partition);
    // Fails with unavailable and reasons::kNoRoom unless this node and enough followers have room.
    // `frees` says that the partition's topic frees its finished work.
    Task<Result<void>> measure(std::shared_ptr<storage::OpenPartition> partition, bool frees);

   private:
    RoomDemand demand() const;
    void count();

    CommitRoom& room_;
    const std::shared_ptr<std::uint64_t> claimed_;
    const CommitStep step_;
    const bool can_shrink_;
    bool is_for_drained_child_ = false;
    std::uint64_t bytes_ = 0, counted_ = 0;
  };

 private:
  Env& env_;
  // A claim may outlive this object if the node is killed.
  const std::shared_ptr<std::uint64_t> claimed_ = std::make_shared<std::uint64_t>(0);
  std::unordered_map<std::string, std::uint64_t> volumes_;  // by the directory of a topic
  std::map<std::uint64_t, SpaceGauge> gauges_;              // by volume
};

}  // namespace narad::broker
