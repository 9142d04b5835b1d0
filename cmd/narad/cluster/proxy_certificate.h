#pragma once
// Finds the certificates that clients see at a proxy, which no node knows.
#include <vector>

#include "cmd/narad/common/session.h"
#include "internal/operations/findings/findings.h"

namespace narad::cli {

// Calls the command's server, and that of the context `proxy` if it belongs to the same cluster.
// Returns an entry for each that has shown a certificate, with its URL as the id.
Task<std::vector<findings::MemberFacts>> read_proxy_certificates(Session& s);

}  // namespace narad::cli
