#pragma once
// Fetches the temporary credentials of a machine's role from its instance metadata service
// (IMDSv2).
#include "pkg/async/task.h"
#include "pkg/env/env.h"
#include "pkg/objstore/credentials.h"
#include "pkg/objstore/location.h"

namespace narad::objstore {

// `env` must not use TLS. The errors are unavailable, and contain no secret.
Task<Result<Credentials>> fetch_instance_role(Env& env, HostAndPort service);

}  // namespace narad::objstore
