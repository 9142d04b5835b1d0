#pragma once
// Fan-out, dead letters and redrives commit a copy elsewhere, and then record that at its source. A
// change of owner between the two would repeat the copy. So each holds a guard on its source until
// the record is stored, and hand-overs, freezes and stops wait for the guards. Runs on the node's
// loop.
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>

#include "internal/core/model/names.h"
#include "pkg/async/event.h"

namespace narad::storage {

class CopyGate {
 public:
  // Ends when it is destroyed or reset. It may outlive the gate.
  using Hold = std::shared_ptr<const void>;

  // Nobody waits for a guard that is older than this, because its target has failed.
  static constexpr Nanos kPatience = std::chrono::seconds(10);
  // A stop or a failure of the node cannot wait that long.
  enum class Haste : std::uint8_t { none, urgent };

  CopyGate(Env& env, Nanos urgent_patience);

  // Returns a guard, or null while the gate is closed for that partition.
  Hold enter(const TopicPartition& id);
  // Refuses new guards while the result exists, and waits for the running ones.
  Task<Hold> close(TopicPartition id, Haste haste);
  // The same for all partitions, for good. It is urgent.
  Task<void> close_all();
  bool has_guards() const { return !state_->guards.empty(); }

 private:
  struct Holds {
    std::size_t count = 0;  // never 0 in a map
    Nanos newest{0};
  };
  using Counts = std::map<TopicPartition, Holds>;
  struct State {
    explicit State(Env& env) : released(env) {}
    Counts guards, closures;
    Event released;
  };

  Hold count(Counts& counts, const TopicPartition& id);
  Task<void> await_guards(TopicPartition id, Nanos patience);

  Env& env_;
  const Nanos urgent_patience_;
  const std::shared_ptr<State> state_;
  bool is_closed_ = false;
};

}  // namespace narad::storage
