#pragma once
// Finds the faults of a certificate that do not keep it from loading, but that make peers reject
// it.
#include "pkg/env/real/tls.h"

namespace narad {

// Loads the files and checks that the certificate is within its validity period. With a ca_file, it
// must also verify against that CA, for both server and client use. Blocks. Returns
// invalid_argument.
Result<void> check_certificate(const TlsFiles& files);

}  // namespace narad
