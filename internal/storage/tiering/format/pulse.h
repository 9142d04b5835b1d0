#pragma once
// The store's writer object, and the decisions that follow from reading it. Pure.
//
// It is one line, padded with spaces to kPulseBytes:
//   narad-writer 1 SERIAL TOKEN UNIX_MILLISECONDS XXH3
#include <optional>
#include <string>
#include <string_view>

#include "internal/core/model/store_writer.h"

namespace narad::tiering {

inline constexpr std::size_t kPulseBytes = 128;

struct Pulse {
  std::uint64_t serial = 0;  // 0: the object is missing
  std::uint64_t token = 0;
  UnixMillis written{0};  // for display only
  friend bool operator==(const Pulse&, const Pulse&) = default;
};

std::string encode_pulse(const Pulse& pulse);
// Returns nullopt if the text is damaged.
std::optional<Pulse> decode_pulse(std::string_view text);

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
