#pragma once
// Reports the expiry of the TLS certificates in use: as gauges, in the log and for /readyz. Runs on
// the node's loop.
#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "pkg/base/ids.h"
#include "pkg/base/text.h"

namespace narad {
struct Env;
}
namespace narad::metrics {
class Registry;
}

namespace narad::monitor {

// How long before its expiry a certificate gets a warning. The shipped alerts use the same period.
inline constexpr std::chrono::milliseconds kExpiryNotice = std::chrono::days(14);

struct Certificate {
  std::string subject;
  UnixMillis expires{0};
};

// Each list has the node's own certificate, followed by the intermediate certificates and the CAs
// in the order in which they expire. It is empty without TLS.
struct CertificatesInUse {
  std::vector<Certificate> http, cluster;
};
// Returns the current certificates, which a reload may change. Empty on a node without TLS.
using CertificateSource = std::function<const CertificatesInUse&()>;

// Returns the words that /readyz lists under `degraded` for expired cluster certificates.
std::vector<std::string> expired_certificates(const CertificatesInUse& in_use, UnixMillis now);
// Returns the texts that /readyz lists for expired HTTPS certificates. They are not under
// `degraded`, because the OpenAPI document fixes the words of that list.
std::vector<std::string> https_troubles(const CertificatesInUse& in_use, UnixMillis now);

class CertificateExpiry {
 public:
  CertificateExpiry(Env& env, metrics::Registry& registry) : env_(env), registry_(registry) {}

  // Sets the gauges. Logs each certificate that has expired or will soon: when it enters
  // that state, and then once a day.
  void publish(const CertificatesInUse& in_use);

 private:
  using Logged = std::map<std::string, Nanos>;  // mono time, by certificate and state
  void log_expiring(std::string_view use, const Certificate& certificate, const Logged& before);

  Env& env_;
  metrics::Registry& registry_;
  Logged logged_;
};

}  // namespace narad::monitor
