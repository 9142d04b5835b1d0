#pragma once
// Finds the faults of a certificate that do not keep it from loading, but that make peers reject
// it. The checks use the system's clock, as a handshake does, and take a few milliseconds of CPU
// time. Their errors are invalid_argument, and say what to do.
#include <memory>
#include <string>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/env/real/tls.h"

namespace narad {

// A context, and the files from which TlsContext::load() created it.
struct LoadedTls {
  // Blocks, and fails like TlsContext::load().
  static Result<LoadedTls> load(const TlsFiles& files);

  TlsFiles files;
  std::shared_ptr<const TlsContext> context;
};

struct CertificateEnd {
  std::string subject;  // such as "CN=n1"
  UnixMillis expires{0};
};

// Returns this side's own certificate, followed by the intermediate certificates and the CAs in the
// order in which they expire.
std::vector<CertificateEnd> certificate_ends(const TlsContext& context);

// Checks the validity periods, the key usage and the chain, and tries a handshake. With a ca_file,
// the certificate must verify against it for both server and client use. Without one, the CAs of
// the clients are unknown, so the end of the chain is assumed to be trusted.
Result<void> check_certificate(const LoadedTls& tls);

// Returns a warning if no client could find a listener's host among its certificate's names.
// `listen_host` is the host part of the listen address. Empty if there is nothing to report.
std::string name_warning(const LoadedTls& tls, const std::string& listen_host);

// Decides whether `fresh` may replace `current`. It must pass check_certificate(). A certificate
// for clients must also keep one of the names, and the intermediate certificate, of a current one
// that works. Returns warnings about the changes that work only if the peers are prepared for them.
Result<std::vector<std::string>> check_renewal(const LoadedTls& current, const LoadedTls& fresh);

}  // namespace narad
