#pragma once
// The header that all files of consumer state begin with, and the entries of their journals.
// consumer_state.h has the formats. Private to this directory. Pure.
#include "internal/storage/delivery/consumer_state.h"

namespace narad::delivery {

// Offsets fit a signed 64-bit integer everywhere (receipt handles, JSON).
inline constexpr std::uint64_t kOffsetEndMax = 0x7fff'ffff'ffff'ffff;

struct Header {
  Readability readability = Readability::damaged;
  std::string problem;
  std::uint32_t version = 0;
  SnapshotId id;
};

// REQUIRES: `out` is empty.
void put_header(Bytes& out, std::uint32_t magic, SnapshotId id,
                std::uint32_t version = kConsumerStateVersion);
Header take_header(ByteView file, std::uint32_t magic,
                   std::uint32_t version_max = kConsumerStateVersion);

// Fills in the first kJournalEntryHeaderBytes of an entry whose body is complete.
void seal_entry(Bytes& out, SnapshotId id);
// In a journal of leases: the entry was written together with the one before it.
inline constexpr std::uint32_t kEntryJoinsWrite = 1;
// Sets the flags of a sealed entry, and updates its checksum.
void flag_entry(std::span<std::byte> entry, std::uint64_t identity, std::uint32_t flags);
// Returns the size of the entry at the start of `bytes` if its checksum is right, and it has no
// flags other than `allowed`.
std::optional<std::size_t> verified_entry(ByteView bytes, std::uint64_t identity,
                                          std::uint32_t allowed = 0);
// REQUIRES: the entry is verified.
std::uint64_t sequence_of_entry(ByteView entry);

}  // namespace narad::delivery
