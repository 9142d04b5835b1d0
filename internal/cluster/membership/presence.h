#pragma once
// Presence: what the leader concludes about a node from its Raft responses. This is much faster
// than the dead mark (liveness.h), and may be wrong, so only a failover relies on it. Pure.
#include <chrono>
#include <cstdint>

namespace narad::cluster {

// What the leader has heard from a node's current Raft replica in this term.
struct Contact {
  bool responds = false;   // within the last election timeout
  bool caught_up = false;  // has nearly all committed entries
  bool exited = false;     // has refused a connection since its last message
  // The time since its last response or the election, without the leader's own pauses.
  std::chrono::nanoseconds silence{0};
};

struct PresenceTiming {
  std::chrono::nanoseconds down_after = std::chrono::milliseconds(1500);
  std::chrono::nanoseconds absent_after = std::chrono::seconds(5);
};

// From best to worst.
enum class Presence : std::uint8_t {
  present,
  lagging,    // responds, but would learn late that it owns a partition
  uncertain,  // is given nothing, and loses nothing
  down,       // loses the partitions that it owns
  absent,     // also leaves the in-sync sets in which it follows
};

constexpr Presence presence_of(const Contact& contact, const PresenceTiming& timing) {
  if (contact.exited || contact.silence >= timing.down_after) {
    return contact.silence >= timing.absent_after ? Presence::absent : Presence::down;
  }
  if (!contact.responds) return Presence::uncertain;
  return contact.caught_up ? Presence::present : Presence::lagging;
}

}  // namespace narad::cluster
