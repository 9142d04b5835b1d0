#pragma once
// What the owner of a replicated partition knows about the room on its followers' disks. The
// owner's ReplicaRole provides it. Runs on the node's loop.
#include <optional>
#include <string>

#include "internal/core/model/disks/room_demand.h"
#include "pkg/async/task.h"

namespace narad::storage {

class FollowerRoom {
 public:
  // Whether the followers' last reports are recent and good enough to admit the commit.
  virtual bool is_known_to_fit(const RoomDemand& demand) const = 0;
  // Asks the followers for new reports. Waits only briefly for a silent one.
  virtual Task<void> ask_for_room() = 0;
  // Returns why too few followers have room by their last reports, or nullopt.
  virtual std::optional<std::string> shortage(const RoomDemand& demand) const = 0;

 protected:
  ~FollowerRoom() = default;
};

}  // namespace narad::storage
