#pragma once
// Builds the part of a node's report that describes its clock and its credentials.
#include "internal/core/wire/move_messages.h"
#include "internal/operations/monitor/certificate_expiry.h"

namespace narad::monitor {

// `certificates` may be empty.
wire::HostStatus host_status(UnixMillis now, const CertificateSource& certificates,
                             bool previous_secret);
// Limits the number and the lengths of the troubles, alerts or settings in a HostStatus.
std::vector<std::string> fit_for_report(std::vector<std::string> texts);

}  // namespace narad::monitor
