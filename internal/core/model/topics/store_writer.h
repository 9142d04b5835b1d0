#pragma once
// The metastore's record of who writes to the object store, and the faults that a member can have
// with that store. Pure values. docs/internals/tiering.md explains the protocol.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/ids.h"

namespace narad {

// One content of the store's writer object. It is recorded before it is written.
struct StorePulse {
  std::uint64_t serial = 0;  // above that of every pulse that the cluster has seen
  std::uint64_t token = 0;   // 64 random bits; never 0
  RaftIndex index{0};        // of the entry that recorded it
  friend bool operator==(const StorePulse&, const StorePulse&) = default;
};

inline constexpr std::size_t kStorePulsesKept = 16;
// A second writer that reads the object once in each period answers within this many.
inline constexpr std::size_t kQuietPulsesNeeded = 3;

struct StoreWriter {
  std::vector<StorePulse> pulses;  // the latest, oldest first
  std::uint64_t quiet = 0;         // how many in a row have stood for a period
  // The cluster was the only writer for a while after this entry. So objects may be deleted by the
  // decisions up to it, unless there is a doubt.
  RaftIndex sole_after{0};
  std::string doubt;          // a store_doubt code; only an operator ends it
  std::uint64_t excused = 0;  // a token of another writer, which an operator has said is gone

  std::uint64_t serial() const { return pulses.empty() ? 0 : pulses.back().serial; }
  friend bool operator==(const StoreWriter&, const StoreWriter&) = default;
};

namespace store_doubt {
inline constexpr std::string_view kSecondWriter = "second_writer";
inline constexpr std::string_view kReplaced = "replaced";  // by an older copy of itself
}  // namespace store_doubt

namespace store_fault {

inline constexpr std::size_t kCodeBytesMax = 64;

// With these two, the fault may be the store's or that of the other members.
inline constexpr std::string_view kFailing = "failing";
inline constexpr std::string_view kStale = "stale";  // its store lacks the latest pulses

inline constexpr std::string_view kNone = "no_store";
inline constexpr std::string_view kReadOnly = "read_only";
inline constexpr std::string_view kUnusable = "unusable";  // while other members use theirs

// Whether a member with this fault should own no tiered partition. True for an unknown code.
constexpr bool refuses(std::string_view fault) {
  return !fault.empty() && fault != kFailing && fault != kStale;
}

}  // namespace store_fault
}  // namespace narad
