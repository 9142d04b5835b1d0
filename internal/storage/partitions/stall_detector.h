#pragma once
// StallDetector decides when to probe a directory, and whether its volume is stalled: it has
// finished neither the probe nor any other write for kTicksToStall ticks. It counts ticks instead
// of reading a clock, so a period in which the process got no CPU time counts as one tick. Pure.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace narad::storage {

class StallDetector {
 public:
  static constexpr int kTicksToProbe = 4;  // without a finished write
  static constexpr int kTicksToStall = 8;

  // Adds a directory. They are numbered from 0.
  void add() { directories_.emplace_back(); }
  // Returns the directories to probe now. A volume has one probe at a time.
  std::vector<std::size_t> tick();
  // The directory's probe no longer waits for a thread.
  void on_probe_started(std::size_t directory);
  // `volume` is the one that holds the directory, if the probe could tell.
  void on_probe_ended(std::size_t directory, std::optional<std::uint64_t> volume);
  // Another write below the directory has finished.
  void on_written(std::size_t directory);

  // A stall lasts until a probe ends in time, so a very slow volume does not come and go.
  bool is_stalled(std::size_t directory) const;
  // Returns the first directory on the same volume. Only that one is probed.
  std::size_t first_on_volume(std::size_t directory) const;
  void check_invariants() const;

 private:
  enum class Probe : std::uint8_t { none, queued, running };
  struct Directory {
    std::optional<std::uint64_t> volume;
    Probe probe = Probe::none;
    int ticks = 0;  // since the probe was ordered or a write finished, whichever is later
    bool stalled = false;
  };

  std::vector<Directory> directories_;
};

}  // namespace narad::storage
