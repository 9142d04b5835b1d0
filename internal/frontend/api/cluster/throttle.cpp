// Handlers that get, set and clear the cluster-wide rate limit for moves.
#include "internal/frontend/api/cluster/move_json.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

using responses::Throttle;

http::Response changed_response(const metastore::RateAnswer& answer) {
  return http::json_response(200, to_body(Throttle{answer.now, answer.gentle, answer.changed}));
}

}  // namespace

Task<http::Response> get_throttle(Context& context, http::Request) {
  const metastore::ViewPtr view = context.broker.view();
  co_return http::json_response(200, to_body(Throttle{view->move_rate, view->moves_gentle}));
}

Task<http::Response> set_throttle(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const auto parsed = parse_throttle(std::move(request.body));
  if (!parsed) co_return fail(context.env.log, "set throttle", parsed.error());
  const Throttle wanted = parsed.value();
  call.target = wanted.gentle ? "gentle" : cat(wanted.rate.value_or(0), " bytes/s");
  auto change =
      wanted.gentle ? context.admin.set_moves_gentle() : context.admin.set_move_rate(wanted.rate);
  const auto answer = co_await std::move(change);
  if (!answer) co_return fail_operation(context, call, "set throttle", answer.error());
  co_return changed_response(answer.value());
}

Task<http::Response> clear_throttle(Context& context, http::Request request) {
  const Call& call = call_of(request);
  const auto answer = co_await context.admin.set_move_rate(std::nullopt);
  if (!answer) co_return fail_operation(context, call, "clear throttle", answer.error());
  co_return changed_response(answer.value());
}

}  // namespace narad::api
