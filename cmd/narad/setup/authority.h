#pragma once
// Creates a cluster's CA, the certificates that it signs, and secrets. Keys are ECDSA on P-256, and
// all texts are PEM. Uses OpenSSL's random numbers, and touches no file.
#include <chrono>
#include <string>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/result.h"

namespace narad::cli::setup {

struct KeyPair {
  std::string certificate;
  std::string key;
};

struct CertificateOrder {
  std::string name;
  std::vector<std::string> hosts;  // DNS names and IP addresses
  // Also allows client use, without which other nodes refuse the certificate.
  bool for_node = false;
  std::chrono::days lifetime{0};
};

struct Issued {
  KeyPair pair;
  UnixMillis expires{0};  // never after the CA
};

// Returns a CA that is valid for ten years.
Result<KeyPair> create_authority(UnixMillis now);
// Fails if the CA has expired, or its key does not belong to its certificate.
Result<Issued> issue_certificate(const KeyPair& authority, const CertificateOrder& order,
                                 UnixMillis now);
// Returns that many random bytes in hex.
Result<std::string> random_secret(std::size_t bytes);

}  // namespace narad::cli::setup
