#pragma once
// Random is the Env interface for random numbers. Thread-safe.
#include <cstdint>

namespace narad {

class Random {
 public:
  virtual ~Random() = default;
  // Returns 64 uniformly distributed bits. In production they come from the operating system's
  // generator and no copy is kept, so they are suitable for secrets (salts, keys, passwords) as
  // well as for ids, nonces and origins.
  virtual std::uint64_t next() = 0;
};

}  // namespace narad
