#pragma once
// Builds the part of a node's report that describes its clock and its credentials.
#include "internal/monitor/certificate_expiry.h"
#include "internal/wire/move_messages.h"

namespace narad::monitor {

// `certificates` may be empty.
wire::HostStatus host_status(UnixMillis now, const CertificateSource& certificates,
                             bool previous_secret);

}  // namespace narad::monitor
