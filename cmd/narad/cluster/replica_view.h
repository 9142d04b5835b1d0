#pragma once
// Text views of the replicas of a partition, and of a promotion. Pure.
#include <cstdint>
#include <string>

#include "cmd/narad/common/view_parts.h"

namespace narad::cli {

// Returns the part of `cluster explain` about the replicas, or "" for a partition with one copy.
std::string replication_lines(const Fields& explanation);

// A response of the route that promotes a replica.
struct ReplicaPromotionView {
  std::string to;
  std::uint64_t version = 0;
  std::string refusal;        // empty if the promotion is allowed
  std::string preview;        // the replicas, and what the promotion gives up
  bool owner_serves = false;  // that is the reason for the refusal
};
// Errors: unknown_outcome if the body has the wrong shape.
Result<ReplicaPromotionView> read_replica_promotion(std::string body);

}  // namespace narad::cli
