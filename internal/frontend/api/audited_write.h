#pragma once
// Runs an administrative write and records it in the audit log, on the node's event loop.
#include "internal/frontend/api/context.h"
#include "internal/frontend/api/gate.h"

namespace narad::api {

// What is known about a write before its handler gets the request.
struct AuditedWrite {
  // REQUIRES: the request has a route, and its caller has been authenticated.
  AuditedWrite(const http::Request& request, std::string_view action);

  std::shared_ptr<const Call> call;
  security::AuditEvent event;
  bool accepts_loss = false;
};

// Returns the response of `handler` once its line is written. The line is written even if the
// request is interrupted, because the write may have been applied.
Task<http::Response> audited(Context& context, AuditedWrite write, Task<http::Response> handler);

}  // namespace narad::api
