#include "internal/storage/partitions/stall_detector.h"

#include <algorithm>

#include "pkg/base/assert.h"

namespace narad::storage {

std::size_t StallDetector::first_on_volume(std::size_t directory) const {
  const std::optional<std::uint64_t> volume = directories_[directory].volume;
  if (!volume) return directory;
  const auto first = std::ranges::find(directories_, volume, &Directory::volume);
  return static_cast<std::size_t>(first - directories_.begin());
}

std::vector<std::size_t> StallDetector::tick() {
  std::vector<std::size_t> due;
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    if (first_on_volume(i) != i) continue;
    Directory& d = directories_[i];
    d.ticks = std::min(d.ticks + 1, kTicksToStall);
    if (d.probe != Probe::none) {
      d.stalled = d.stalled || d.ticks == kTicksToStall;
    } else if (d.stalled || d.ticks >= kTicksToProbe) {
      d.probe = Probe::queued;
      d.ticks = 0;
      due.push_back(i);
    }
  }
  return due;
}

void StallDetector::on_probe_started(std::size_t directory) {
  directories_[directory].probe = Probe::running;
}

void StallDetector::on_probe_ended(std::size_t directory, std::optional<std::uint64_t> volume) {
  Directory& d = directories_[directory];
  d = {volume, Probe::none, 0, d.ticks == kTicksToStall};
  on_written(directory);
}

void StallDetector::on_written(std::size_t directory) {
  const std::size_t first = first_on_volume(directory);
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    Directory& d = directories_[i];
    if (d.ticks == kTicksToStall) continue;  // its probe is late already
    // While any job ends, a probe that waits for a thread says nothing about its volume.
    if (i == first || d.probe == Probe::queued) d.ticks = 0;
  }
}

bool StallDetector::is_stalled(std::size_t directory) const {
  return directories_[first_on_volume(directory)].stalled;
}

void StallDetector::check_invariants() const {
  for (const Directory& d : directories_) {
    NARAD_ASSERT(d.ticks < kTicksToStall || (d.stalled && d.probe != Probe::none));
  }
}

}  // namespace narad::storage
