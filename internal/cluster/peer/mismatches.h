#pragma once
// Connections that fail because two nodes differ in their cluster secret or their TLS settings. No
// retry helps, so the failures are explained to the operator and remembered for /readyz. No text
// contains a secret. Does no I/O. Internal to this directory.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/bytes.h"
#include "pkg/base/text.h"
#include "pkg/env/net.h"

namespace narad::peer {

// Returns true if the bytes start like the record with which a TLS listener refuses a plain client.
bool looks_like_tls_alert(ByteView first_bytes);
// Returns what a stream's error means and what to do, or nullopt if the error is not from TLS. In
// the text, "it" is the peer.
std::optional<std::string> explain_tls_failure(const error_code& error);

// The addresses at which the latest connection attempt failed because of a mismatch.
class Mismatches {
 public:
  // Records a failed attempt. Returns false if it repeats a recent one.
  bool note(const Endpoint& at, const std::string& why, Nanos now);
  void forget(const Endpoint& at) { latest_.erase(at); }
  // Returns a text for each address. Old attempts are left out, because an address that is no
  // longer called may have been corrected or removed.
  std::vector<std::string> recent(Nanos now) const;

 private:
  struct Attempt {
    std::string why;
    Nanos time{0};
  };
  std::map<Endpoint, Attempt> latest_;
};

}  // namespace narad::peer
