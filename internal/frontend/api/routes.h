#pragma once
// The route table, the declarations of all handlers, and the helpers that they share.
// Handlers run on the node's event loop. Private to this directory.
#include <span>

#include "internal/frontend/api/context.h"
#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/route_inputs.h"
#include "pkg/http/message.h"
#include "pkg/http/query.h"

namespace narad::api {

// Whether the request has a non-empty X-Narad-Client header.
bool has_client_header(const http::Request& request);

// The handler of one route. The context outlives the task. Any co_await may take a long time, so
// state that was read from the view before it may be stale afterwards.
using RouteHandler = Task<http::Response> (*)(Context& context, http::Request request);

struct RouteSpec {
  std::string_view pattern;
  RouteHandler handler;
  http::RouteOptions options;
  Right right = Right::unset;
  std::string_view audit{};  // audit log action of an administrative write; otherwise empty
  // Below this cluster feature level, the route responds with 409 and names the nodes to upgrade.
  // 0 for most routes: a node that has not joined a cluster yet has a level below any served one.
  std::uint64_t feature_level = 0;
};
// Returns all routes. A route's id is its index in the result. `options` supplies the size limit
// for batch bodies.
std::vector<RouteSpec> route_table(const Options& options);

// topics.cpp
Task<http::Response> create_topic(Context& context, http::Request request);
Task<http::Response> list_topics(Context& context, http::Request request);
Task<http::Response> get_topic(Context& context, http::Request request);
Task<http::Response> change_topic(Context& context, http::Request request);
Task<http::Response> delete_topic(Context& context, http::Request request);
// schema_routes.cpp
Task<http::Response> get_schema(Context& context, http::Request request);
// backlog.cpp
Task<http::Response> list_backlog(Context& context, http::Request request);
// children.cpp
Task<http::Response> attach_child(Context& context, http::Request request);
Task<http::Response> list_children(Context& context, http::Request request);
Task<http::Response> detach_child(Context& context, http::Request request);
// The rest of create_topic() for a valid request that names a parent. `call` outlives the task.
Task<http::Response> create_child(Context& context, const Call& call, metastore::ChildSpec spec,
                                  bool names_keep_acked);
Task<std::vector<ChildLag>> lag_of_children(Context& context, metastore::ViewPtr view,
                                            std::string parent);
// produce.cpp
Task<http::Response> produce(Context& context, http::Request request);
Task<http::Response> produce_batch(Context& context, http::Request request);
Task<http::Response> produce_json_batch(Context& context, http::Request request);
// consume.cpp
Task<http::Response> consume(Context& context, http::Request request);
// ack.cpp
Task<http::Response> ack(Context& context, http::Request request);
Task<http::Response> ack_batch(Context& context, http::Request request);
// peek.cpp
Task<http::Response> peek(Context& context, http::Request request);
// one_message.cpp
Task<http::Response> get_message(Context& context, http::Request request);
Task<http::Response> delete_message(Context& context, http::Request request);
Task<http::Response> reschedule_message(Context& context, http::Request request);
// causes.cpp
Task<http::Response> list_causes(Context& context, http::Request request);
// keys.cpp
Task<http::Response> list_keys(Context& context, http::Request request);
// consumers.cpp
Task<http::Response> list_consumers(Context& context, http::Request request);
// purge.cpp
Task<http::Response> purge(Context& context, http::Request request);
Task<http::Response> discard(Context& context, http::Request request);
Task<http::Response> backup_positions(Context& context, http::Request request);
Task<http::Response> backup_ends(Context& context, http::Request request);
Task<http::Response> backup_records(Context& context, http::Request request);
// redrives.cpp
Task<http::Response> start_redrive(Context& context, http::Request request);
Task<http::Response> list_redrives(Context& context, http::Request request);
Task<http::Response> get_redrive(Context& context, http::Request request);
Task<http::Response> cancel_redrive(Context& context, http::Request request);
// definitions/
Task<http::Response> export_definitions(Context& context, http::Request request);
Task<http::Response> import_definitions(Context& context, http::Request request);
// store.cpp
Task<http::Response> claim_store(Context& context, http::Request request);
Task<http::Response> adopt_store(Context& context, http::Request request);
Task<http::Response> give_up_objects(Context& context, http::Request request);
Task<http::Response> release_fork(Context& context, http::Request request);
// findings.cpp
Task<http::Response> list_findings(Context& context, http::Request request);
// cluster.cpp
Task<http::Response> list_members(Context& context, http::Request request);
// features.cpp
Task<http::Response> get_features(Context& context, http::Request request);
Task<http::Response> raise_features(Context& context, http::Request request);
// moves.cpp
Task<http::Response> list_moves(Context& context, http::Request request);
Task<http::Response> get_move(Context& context, http::Request request);
Task<http::Response> start_move(Context& context, http::Request request);
Task<http::Response> abort_move(Context& context, http::Request request);
Task<http::Response> pause_move(Context& context, http::Request request);
Task<http::Response> resume_move(Context& context, http::Request request);
Task<http::Response> pause_moves(Context& context, http::Request request);
Task<http::Response> resume_moves(Context& context, http::Request request);
// plans.cpp
Task<http::Response> get_layout(Context& context, http::Request request);
Task<http::Response> list_plans(Context& context, http::Request request);
Task<http::Response> get_plan(Context& context, http::Request request);
Task<http::Response> verify_plan(Context& context, http::Request request);
Task<http::Response> revert_plan(Context& context, http::Request request);
Task<http::Response> check_plan(Context& context, http::Request request);
Task<http::Response> verify_plan_entries(Context& context, http::Request request);
Task<http::Response> execute_plan(Context& context, http::Request request);
Task<http::Response> cancel_plan(Context& context, http::Request request);
Task<http::Response> cancel_plan_entries(Context& context, http::Request request);
Task<http::Response> add_pins(Context& context, http::Request request);
Task<http::Response> remove_pins(Context& context, http::Request request);
// promote.cpp
Task<http::Response> promote_move(Context& context, http::Request request);
// throttle.cpp
Task<http::Response> get_throttle(Context& context, http::Request request);
Task<http::Response> set_throttle(Context& context, http::Request request);
Task<http::Response> clear_throttle(Context& context, http::Request request);
// disks.cpp
Task<http::Response> list_disks(Context& context, http::Request request);
Task<http::Response> drain_disk(Context& context, http::Request request);
Task<http::Response> cancel_disk_drain(Context& context, http::Request request);
// quarantine.cpp
Task<http::Response> list_quarantine(Context& context, http::Request request);
Task<http::Response> salvage_quarantined(Context& context, http::Request request);
Task<http::Response> remove_quarantined(Context& context, http::Request request);
// operations.cpp
Task<http::Response> decommission(Context& context, http::Request request);
Task<http::Response> cancel_decommission(Context& context, http::Request request);
Task<http::Response> forget_server(Context& context, http::Request request);
Task<http::Response> safe_to_stop(Context& context, http::Request request);
Task<http::Response> hold_for_stop(Context& context, http::Request request);
Task<http::Response> release_member(Context& context, http::Request request);
Task<http::Response> rebalance(Context& context, http::Request request);
Task<http::Response> explain(Context& context, http::Request request);
// promote_replica.cpp
Task<http::Response> promote_replica(Context& context, http::Request request);
// verify_replicas.cpp
Task<http::Response> verify_replicas(Context& context, http::Request request);
// reset.cpp
Task<http::Response> reset_partition(Context& context, http::Request request);
Task<http::Response> reset_member_partitions(Context& context, http::Request request);
// users.cpp
Task<http::Response> create_user(Context& context, http::Request request);
Task<http::Response> list_users(Context& context, http::Request request);
Task<http::Response> get_user(Context& context, http::Request request);
Task<http::Response> delete_user(Context& context, http::Request request);
Task<http::Response> set_user_grants(Context& context, http::Request request);
Task<http::Response> set_user_password(Context& context, http::Request request);
// access_keys.cpp
Task<http::Response> add_access_key(Context& context, http::Request request);
Task<http::Response> list_access_keys(Context& context, http::Request request);
Task<http::Response> remove_access_key(Context& context, http::Request request);
// status_page.cpp
Task<http::Response> redirect_to_status_page(Context& context, http::Request request);
Task<http::Response> status_page(Context& context, http::Request request);
Task<http::Response> status_page_file(Context& context, http::Request request);
Task<http::Response> whoami(Context& context, http::Request request);
// health.cpp
Task<http::Response> healthz(Context& context, http::Request request);
Task<http::Response> readyz(Context& context, http::Request request);
Task<http::Response> metrics_text(Context& context, http::Request request);
Task<http::Response> openapi(Context& context, http::Request request);

// Like fail(), for metadata writes. Prefixes `unavailable` and `unknown_outcome` errors with
// "control plane temporarily unavailable", a text that is part of the API. An unknown outcome is
// also noted in `call` for the audit log.
http::Response fail_write(Context& context, const Call& call, std::string_view op,
                          const Error& error);

// Like fail_write(), for cluster operations. An `unknown_outcome` error keeps its own text, without
// the prefix.
http::Response fail_operation(Context& context, const Call& call, std::string_view op,
                              const Error& error);

// Returns the 413 response for a body over the route's limit. The produce handlers call it
// themselves, because they validate the query first. For other routes it is called before the
// handler runs.
http::Response too_large();

}  // namespace narad::api
