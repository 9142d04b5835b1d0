#pragma once
// The expiry times of the cluster certificates, for the gauges and for /readyz. Pure.
#include <string>
#include <vector>

#include "pkg/base/ids.h"

namespace narad::monitor {

// When the loaded certificates for connections between nodes expire.
struct CertificateExpiry {
  UnixMillis leaf{0};  // this node's own
  UnixMillis ca{0};    // the first of the CAs and intermediate certificates
};

// Returns the words that /readyz lists under `degraded` for expired cluster certificates.
inline std::vector<std::string> expired_certificates(const CertificateExpiry& expiry,
                                                     UnixMillis now) {
  std::vector<std::string> words;
  const auto expired = [now](UnixMillis time) { return time != UnixMillis(0) && time < now; };
  if (expired(expiry.leaf)) words.emplace_back("raft_tls_certificate_expired");
  if (expired(expiry.ca)) words.emplace_back("raft_tls_ca_expired");
  return words;
}

}  // namespace narad::monitor
