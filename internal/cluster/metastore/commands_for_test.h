#pragma once
// Constants, commands and a random number generator that the tests of the metastore share.
#include <cstdint>
#include <string>

#include "internal/cluster/metastore/command.h"

namespace narad::metastore {

inline constexpr const char* kHash = "$2b$10$abcdefghijklmnopqrstuvABCDEFGHIJKLMNOPQRSTUVWXYZ01234";
inline constexpr const char* kDirectory = "/data/metastore";
inline constexpr PartitionId kP{0};
inline constexpr Incarnation kIncarnation{7};

// A small generator of our own: the same numbers on every platform.
struct Numbers {
  std::uint64_t state;
  std::uint64_t next() {
    state += 0x9E3779B97F4A7C15u;
    std::uint64_t z = state;
    z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9u;
    z = (z ^ (z >> 27)) * 0x94D049BB133111EBu;
    return z ^ (z >> 31);
  }
  std::uint64_t below(std::uint64_t n) { return next() % n; }
};

inline RegisterMember local_member(std::string id) {
  return {std::move(id), "127.0.0.1:7942", "127.0.0.1:7943", "boot", {"d1"}, UnixMillis(1000)};
}

inline CreateTopic stored_topic(std::string name, std::uint64_t incarnation) {
  CreateTopic c;
  c.name = std::move(name);
  c.incarnation = Incarnation(incarnation);
  c.partitions = 3;
  c.visibility_timeout_ms = 30'000;
  c.max_in_flight_per_partition = 1024;
  c.max_acked_ahead_per_partition = 1024;
  c.schema = "true";
  return c;
}

}  // namespace narad::metastore
