#include "internal/operations/monitor/host_status.h"

#include <algorithm>

namespace narad::monitor {

wire::HostStatus host_status(UnixMillis now, const CertificateSource& certificates,
                             bool previous_secret) {
  wire::HostStatus status{now, {}, previous_secret};
  const auto add = [&](const char* use, const std::vector<Certificate>& chain) {
    const auto first = std::ranges::min_element(chain, {}, &Certificate::expires);
    if (first != chain.end()) status.certificates.push_back({use, first->subject, first->expires});
  };
  if (certificates) {
    add("http", certificates().http);
    add("cluster", certificates().cluster);
  }
  return status;
}

}  // namespace narad::monitor
