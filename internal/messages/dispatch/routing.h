#pragma once
// Routing is the interface through which the dispatcher finds a partition's owner in this node's
// local metadata. No I/O.
#include <cstdint>
#include <string>

#include "internal/core/model/names.h"

namespace narad::dispatch {

enum class OwnerState : std::uint8_t {
  alive,       // believed to be running
  dead,        // known to be dead: its records are rerouted immediately
  unassigned,  // no owner yet: treated like an owner that does not respond
};

// The local view of one partition of one topic incarnation. It may lag, so it never proves that the
// topic was deleted; only CommitTarget::confirm_gone() does.
struct Route {
  bool topic_known = false;      // the view holds this incarnation of the topic
  std::uint32_t partitions = 0;  // of the topic; 0 if it is not known
  OwnerState owner = OwnerState::unassigned;
  std::string node;               // the owner's id; in-flight limits apply per node
  RaftIndex assignment_index{0};  // version of the assignment that `owner` was read from
  bool frozen = false;            // a move's last step has briefly stopped commits
  bool replicated = false;        // an owner that cannot commit says so, or is replaced
};

class Routing {
 public:
  virtual ~Routing() = default;
  // Called for every batch, so it must be cheap. Does not suspend.
  virtual Route route(const TopicPartition& partition, Incarnation incarnation) const = 0;
};

}  // namespace narad::dispatch
