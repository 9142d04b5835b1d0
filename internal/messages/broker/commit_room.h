#pragma once
// CommitRoom keeps commits out of the disk space that freeing needs to copy stragglers. The rule of
// the ingress WAL cannot: copies to children, dead letters and redrives pass no WAL, and a
// partition may be on another volume. Runs on the node's loop.
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>

#include "internal/core/model/messages/message.h"
#include "internal/messages/broker/space_gauge.h"
#include "pkg/async/task.h"
#include "pkg/env/env.h"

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

    // Whether a recent measurement shows enough room for a partition in `directory`.
    bool is_known_to_fit(const std::string& directory);
    // Fails with unavailable if there is too little. A smaller batch may then fit.
    Task<Result<void>> measure(std::string directory);

   private:
    void count();

    CommitRoom& room_;
    const std::shared_ptr<std::uint64_t> claimed_;
    const bool is_single_, can_shrink_;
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
