#include "internal/frontend/api/audited_write.h"

#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/status.h"
#include "pkg/env/net.h"
#include "pkg/http/query.h"

namespace narad::api {

AuditedWrite::AuditedWrite(const http::Request& request, std::string_view action)
    : call(std::static_pointer_cast<const Call>(request.context)) {
  event.user = security::name_of(call->caller);
  event.remote = to_string(*request.peer);
  event.action = action;
  if (!request.match.route->params.empty()) event.target = request.match.values[0];
  const Result<bool> accepted = parse_switch(http::Query(request.query()), "accept_loss");
  accepts_loss = accepted && accepted.value();
}

Task<http::Response> audited(Context& context, AuditedWrite write, Task<http::Response> handler) {
  http::Response response;
  std::exception_ptr cut_off;
  try {
    response = co_await std::move(handler);
  } catch (...) {
    cut_off = std::current_exception();
  }
  if (cut_off) {
    co_await clear_cancellation();
    response = http::error_response(
        503, "the request was interrupted before a response was sent: it may have been applied");
  }
  security::AuditEvent& event = write.event;
  event.time = context.env.clock.wall_millis();
  event.status = response.status;
  event.unknown = cut_off || write.call->outcome_unknown;
  event.error = error_text(response);
  if (!write.call->target.empty()) event.target = write.call->target;
  event.details = std::move(write.call->details);
  if (write.accepts_loss) event.details.emplace(event.details.begin(), "accept_loss");
  co_await context.security.audit().record(std::move(event));
  if (cut_off) std::rethrow_exception(cut_off);
  co_return response;
}

}  // namespace narad::api
