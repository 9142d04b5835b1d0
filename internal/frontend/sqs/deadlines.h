#pragma once
// The deadline of SQS requests. The callback may run on an I/O thread.
#include "pkg/http/server.h"

namespace narad::sqs {

// Answers each request that `inner` admits with ServiceUnavailable, in the request's protocol, if
// it takes longer than `deadline`, or if its body is late or finds no memory. REQUIRES: `deadline`
// is longer than a long poll.
http::Admit with_deadline(http::Admit inner, Nanos deadline);

}  // namespace narad::sqs
