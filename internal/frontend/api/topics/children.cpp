// Handlers that create, attach, list and detach fan-out children.
#include "internal/core/model/names.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/api/topics/fanout.h"
#include "internal/frontend/api/topics/loss_guard.h"
#include "internal/frontend/api/topics/retry_settings.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

using Refusal = std::optional<http::Response>;

http::Response no_parent(std::string_view name) {
  return with_reasons(http::error_response(404, cat("parent topic not found: ", name)),
                      no_such_topic());
}
http::Response no_child(std::string_view name) {
  return http::error_response(404, cat("child topic not found: ", name));
}

// Waits until this node knows every topic that the cluster has. Without that, a topic of another
// user could pass the check of rights as a missing one.
Task<Refusal> catch_up(Context& context, const Call& call, std::string_view op) {
  const Result<void> current = co_await context.broker.catch_up();
  if (current) co_return std::nullopt;
  co_return fail_write(context, call, op, current.error());
}

}  // namespace

Task<std::vector<ChildLag>> lag_of_children(Context& context, metastore::ViewPtr view,
                                            std::string parent) {
  if (context.fanout == nullptr) co_return std::vector<ChildLag>();
  co_return co_await context.fanout->lag(std::move(view), std::move(parent));
}

Task<http::Response> create_child(Context& context, const Call& call, metastore::ChildSpec spec,
                                  bool names_keep_acked) {
  constexpr std::string_view kOp = "create topic";
  if (auto refusal = co_await catch_up(context, call, kOp)) co_return std::move(*refusal);
  const metastore::ViewPtr view = context.broker.view();
  const std::string& name = spec.link.parent;
  if (auto denied = check_manage(call.caller, *view, name)) co_return std::move(*denied);
  const metastore::TopicRow* parent = view->topics.find(name);
  if (parent == nullptr) co_return no_parent(name);
  const auto safe = security::check_link_reveals_nothing(*view, call.caller, name, spec.topic.name);
  if (!safe) co_return forbidden(safe.error().text());
  spec.link.parent_incarnation = parent->topic.incarnation;
  const auto child = co_await context.broker.create_child(std::move(spec));
  if (!child) co_return fail_write(context, call, kOp, child.error());
  const ChangeReport report{surprises_of(nullptr, child.value(), names_keep_acked)};
  co_return http::json_response(201, topic_body(child.value(), report));
}

Task<http::Response> attach_child(Context& context, http::Request request) {
  constexpr std::string_view kOp = "attach child";
  const Call& call = call_of(request);
  auto parsed = parse_attach(std::string(request.match.param("topic")), std::move(request.body));
  if (!parsed) co_return fail(context.env.log, kOp, parsed.error());
  Attachment wanted = std::move(parsed.value());
  call.target = cat(wanted.link.parent, "/", wanted.child);
  if (auto refusal = co_await catch_up(context, call, kOp)) co_return std::move(*refusal);
  const metastore::ViewPtr view = context.broker.view();
  for (const std::string* name : {&wanted.link.parent, &wanted.child}) {
    if (auto denied = check_manage(call.caller, *view, *name)) co_return std::move(*denied);
  }
  const metastore::TopicRow* parent = view->topics.find(wanted.link.parent);
  const metastore::TopicRow* child = view->topics.find(wanted.child);
  if (parent == nullptr) co_return no_parent(wanted.link.parent);
  if (child == nullptr) co_return no_child(wanted.child);
  const auto safe =
      security::check_link_reveals_nothing(*view, call.caller, wanted.link.parent, wanted.child);
  if (!safe) co_return forbidden(safe.error().text());
  wanted.link.parent_incarnation = parent->topic.incarnation;
  const auto linked = co_await context.broker.attach_child(
      std::move(wanted.child), child->topic.incarnation, std::move(wanted.link));
  if (!linked) co_return fail_write(context, call, kOp, linked.error());
  co_return http::json_response(200, topic_body(linked.value()));
}

Task<http::Response> list_children(Context& context, http::Request request) {
  const std::string name(request.match.param("topic"));
  // The topic may have just been created through another node.
  if (!context.broker.view()->topics.contains(name)) (void)co_await context.broker.catch_up();
  const metastore::ViewPtr view = context.broker.view();
  const metastore::TopicRow* parent = view->topics.find(name);
  if (parent == nullptr) co_return topic_not_found_response();
  if (auto denied = check_read(call_of(request).caller, parent->topic)) {
    co_return std::move(*denied);
  }
  const std::vector<ChildLag> lags = co_await lag_of_children(context, view, name);
  co_return http::json_response(200, children_body(*view, *parent, lags));
}

Task<http::Response> detach_child(Context& context, http::Request request) {
  constexpr std::string_view kOp = "detach child";
  const Call& call = call_of(request);
  const std::string parent(request.match.param("topic"));
  const std::string child(request.match.param("child"));
  call.target = cat(parent, "/", child);
  if (auto refusal = co_await catch_up(context, call, kOp)) co_return std::move(*refusal);
  const metastore::ViewPtr view = context.broker.view();
  if (!view->topics.contains(parent)) co_return no_parent(parent);
  if (!view->topics.contains(child)) co_return no_child(child);
  if (check_manage(call.caller, *view, parent) && check_manage(call.caller, *view, child)) {
    co_return forbidden(cat("user ", security::name_of(call.caller), " owns neither ", parent,
                            " nor ", child, " with a create grant on it, and has no admin grant"));
  }
  Result<LossGuard> guard = LossGuard::of(context, request);
  if (!guard) co_return fail(context.env.log, kOp, guard.error());
  const auto detached = co_await guard.value().detach_child(parent, child);
  if (!detached) co_return fail_write(context, call, kOp, detached.error());
  co_return http::empty_response(204);
}

}  // namespace narad::api
