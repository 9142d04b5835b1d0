#pragma once
// Rates enforces per-user limits on requests and bytes per second, with a burst of one second's
// worth. Bytes are charged after the fact, once the sizes of the request and response bodies are
// known, so a user can go into debt and must then wait until it is paid off. Security owns it. It
// does no I/O, and the caller passes in the time.
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "pkg/base/text.h"

namespace narad::security {

class Rates {
 public:
  // A limit of 0 means no limit.
  Rates(std::uint64_t requests_per_second, std::uint64_t bytes_per_second)
      : requests_per_second_(requests_per_second), bytes_per_second_(bytes_per_second) {}

  bool limited() const { return requests_per_second_ > 0 || bytes_per_second_ > 0; }
  // Counts a request and returns nullopt. If the user is over a limit, counts nothing and returns
  // the time until a request would be admitted.
  std::optional<Nanos> admit(const std::string& user, Nanos now);
  // Counts `bytes` against the user's byte limit.
  void charge(const std::string& user, std::uint64_t bytes, Nanos now);

  std::size_t size() const { return users_.size(); }
  void check_invariants(Nanos now) const;

 private:
  struct Entry {
    // The times at which the user's past usage will be paid off.
    Nanos requests_paid{0};
    Nanos bytes_paid{0};
  };
  Entry& entry_of(const std::string& user, Nanos now);
  Nanos cost_of_request() const;

  std::uint64_t requests_per_second_;
  std::uint64_t bytes_per_second_;
  std::map<std::string, Entry> users_;
  std::size_t sweep_at_ = 64;
};

}  // namespace narad::security
