#pragma once
// The pulses in the store, and the decisions that follow from reading them. Pure.
//
// Each pulse is an object of its own, whose name has three hexadecimal numbers:
//   COMPLEMENT_OF_SERIAL-TOKEN-UNIX_MILLISECONDS
// So a listing begins with the newest, and need not pass old pulses or their delete markers. Its
// content is one line, padded with spaces to kPulseBytes:
//   narad-writer 1 SERIAL TOKEN UNIX_MILLISECONDS XXH3
// Clusters below feature level 13 replaced one object, the writer object, with each such line. A
// bucket may still have it, so it is read, and closed once (closing_pulse()).
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "internal/core/model/topics/store_writer.h"

namespace narad::tiering {

inline constexpr std::size_t kPulseBytes = 128;
// How many of the newest pulses a node looks at.
inline constexpr std::size_t kPulsesRead = 8;

struct Pulse {
  std::uint64_t serial = 0;  // 0: the object is missing
  std::uint64_t token = 0;
  UnixMillis written{0};  // for display only
  friend bool operator==(const Pulse&, const Pulse&) = default;
};

std::string encode_pulse(const Pulse& pulse);
// Returns nullopt if the text is damaged.
std::optional<Pulse> decode_pulse(std::string_view text);

std::string pulse_name(const Pulse& pulse);
// Accepts only what pulse_name() returns.
std::optional<Pulse> parse_pulse_name(std::string_view name);

// Returns the last content of the writer object. A copy of the cluster that reads only that object
// takes it for another writer's pulse. Its serial is so high that the copy's answer is the newest.
Pulse closing_pulse(const Pulse& latest);
bool is_closing(const Pulse& pulse);

// Returns up to kPulsesRead of the listed pulses and that of the writer object, newest first.
std::vector<Pulse> newest_pulses(std::vector<Pulse> listed, const Pulse& writer_object);
// Returns the pulse by which to judge the store. That is the newest, unless it is current and
// follows one of another writer. An excused pulse excuses all that are not newer.
Pulse decisive_pulse(const StoreWriter& writer, const std::vector<Pulse>& newest);

enum class Sighting : std::uint8_t {
  latest,
  recent,   // the one before the latest, an excused one, or none while none has been written
  stale,    // an earlier one of this cluster: a late write, or a copy of the store
  ancient,  // older than all that the cluster remembers, or missing
  foreign,  // of another writer, or newer than the view
};
// `writer` is from a view that was taken before the object was read.
Sighting sighting_of(const StoreWriter& writer, const Pulse& read);

// Returns the entry up to which this store has the cluster's uploads, and the other members have
// had the time to say that theirs has not. Returns 0 if `read` proves nothing.
RaftIndex shared_after(const StoreWriter& writer, const Pulse& read);

// Decides the fault that a member publishes, from the outcome of each read.
class FaultTracker {
 public:
  struct Others {  // the other live members
    std::size_t healthy = 0;
    std::size_t stale = 0;
    std::size_t failing = 0;
  };
  explicit FaultTracker(std::string published) : fault_(std::move(published)) {}

  // `seen` is empty, store_fault::kFailing or store_fault::kStale.
  void note(std::string_view seen, Others others);
  const std::string& fault() const { return fault_; }

 private:
  std::string fault_;
  int alone_ = 0;  // reads in a row that went wrong only here
};

}  // namespace narad::tiering
