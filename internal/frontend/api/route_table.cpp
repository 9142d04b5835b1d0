// The routes of the API, each with its handler, body limit, right and audit action.
#include "internal/frontend/api/messages/ack_list.h"
#include "internal/frontend/api/routes.h"
#include "internal/placement/plans/messages.h"

namespace narad::api {
namespace {

constexpr std::uint64_t kJsonBodyMax = kMessageBytesMax;
constexpr std::uint64_t kDefinitionsBytesMax = 64u << 20;

http::RouteOptions body_of(std::uint64_t bytes_max) {
  http::RouteOptions options;
  options.body_bytes_max = bytes_max;
  options.handler_refuses_large = true;  // so that 413 follows the earlier checks and is counted
  return options;
}
http::RouteOptions long_poll() {
  http::RouteOptions options;
  options.serves_head = false;  // a HEAD never takes a lease
  options.cancel_when_gone = true;
  return options;
}
http::RouteOptions long_poll_with_acks() {
  http::RouteOptions options = body_of(kConsumeBodyBytesMax);
  options.cancel_when_gone = true;  // apply_acks() defers it until the acks are complete
  return options;
}

}  // namespace

std::vector<RouteSpec> route_table(const Options& options) {
  const http::RouteOptions json = body_of(kJsonBodyMax);
  const http::RouteOptions plan = body_of(plans::kRequestBytesMax);
  return {
      {"POST /v1/topics", create_topic, json, Right::create_named, "create_topic"},
      {"GET /v1/topics", list_topics, json, Right::any_user},
      {"GET /v1/backlog", list_backlog, json, Right::any_user},
      {"GET /v1/topics/{topic}", get_topic, json, Right::any_user},
      {"PATCH /v1/topics/{topic}", change_topic, json, Right::manage_when_read, "change_topic"},
      {"DELETE /v1/topics/{topic}", delete_topic, json, Right::manage, "delete_topic"},
      {"GET /v1/topics/{topic}/schema", get_schema, json, Right::any_user},
      {"POST /v1/topics/{topic}/children", attach_child, json, Right::manage_when_read,
       "attach_child"},
      {"GET /v1/topics/{topic}/children", list_children, json, Right::any_user},
      {"DELETE /v1/topics/{topic}/children/{child}", detach_child, json, Right::manage_when_read,
       "detach_child"},
      {"POST /v1/topics/{topic}/produce", produce, body_of(kMessageBytesMax), Right::produce},
      {"POST /v1/topics/{topic}/produce:batch", produce_batch, body_of(options.max_batch_bytes),
       Right::produce},
      {"POST /v1/topics/{topic}/produce/batch", produce_json_batch,
       body_of(options.max_batch_bytes), Right::produce},
      {"GET /v1/topics/{topic}/consume", consume, long_poll(), Right::consume},
      {"POST /v1/topics/{topic}/consume", consume, long_poll_with_acks(), Right::consume},
      {"POST /v1/topics/{topic}/ack", ack, json, Right::consume},
      {"POST /v1/topics/{topic}/ack:batch", ack_batch, json, Right::consume},
      {"GET /v1/topics/{topic}/messages", peek, json, Right::consume},
      {"GET /v1/topics/{topic}/messages/{id}", get_message, json, Right::consume},
      {"DELETE /v1/topics/{topic}/messages/{id}", delete_message, json, Right::consume,
       "delete_message"},
      {"POST /v1/topics/{topic}/messages/{id}/reschedule", reschedule_message, json, Right::consume,
       "reschedule_message"},
      {"GET /v1/topics/{topic}/consumers", list_consumers, json, Right::manage},
      {"GET /v1/topics/{topic}/causes", list_causes, json, Right::consume},
      {"GET /v1/topics/{topic}/keys", list_keys, json, Right::consume},
      {"POST /v1/topics/{topic}/purge", purge, json, Right::manage, "purge_topic"},
      {"POST /v1/topics/{topic}/discard", discard, json, Right::manage, "discard_messages"},
      {"POST /v1/topics/{topic}/redrives", start_redrive, json, Right::consume, "start_redrive"},
      {"GET /v1/topics/{topic}/redrives", list_redrives, json, Right::consume},
      {"GET /v1/topics/{topic}/redrives/{id}", get_redrive, json, Right::consume},
      {"DELETE /v1/topics/{topic}/redrives/{id}", cancel_redrive, json, Right::consume,
       "cancel_redrive"},
      {"POST /v1/users", create_user, json, Right::admin, "create_user"},
      {"GET /v1/users", list_users, json, Right::admin},
      {"GET /v1/users/{username}", get_user, json, Right::admin},
      {"DELETE /v1/users/{username}", delete_user, json, Right::admin, "delete_user"},
      {"PUT /v1/users/{username}/grants", set_user_grants, json, Right::admin, "set_grants"},
      {"PUT /v1/users/{username}/password", set_user_password, json, Right::self_or_admin,
       "set_password"},
      {"POST /v1/users/{username}/keys", add_access_key, json, Right::self_or_admin,
       "add_access_key"},
      {"GET /v1/users/{username}/keys", list_access_keys, json, Right::self_or_admin},
      {"DELETE /v1/users/{username}/keys/{id}", remove_access_key, json, Right::self_or_admin,
       "remove_access_key"},
      {"GET /v1/cluster/members", list_members, json, Right::admin},
      {"POST /v1/cluster/members/{id}/decommission", decommission, json, Right::admin,
       "cluster.decommission"},
      {"DELETE /v1/cluster/members/{id}/decommission", cancel_decommission, json, Right::admin,
       "cluster.decommission.cancel"},
      {"POST /v1/cluster/members/{id}/forget", forget_server, json, Right::admin,
       "cluster.member.forget"},
      {"GET /v1/cluster/members/{id}/safe-to-stop", safe_to_stop, json, Right::admin},
      {"POST /v1/cluster/members/{id}/safe-to-stop", hold_for_stop, json, Right::admin,
       "cluster.member.hold"},
      {"DELETE /v1/cluster/members/{id}/safe-to-stop", release_member, json, Right::admin,
       "cluster.member.release"},
      {"POST /v1/cluster/rebalance", rebalance, json, Right::admin, "cluster.rebalance"},
      {"GET /v1/cluster/explain/{topic}/{partition}", explain, json, Right::admin},
      {"GET /v1/cluster/moves", list_moves, json, Right::admin},
      {"GET /v1/cluster/moves/{id}", get_move, json, Right::admin},
      {"POST /v1/cluster/moves", start_move, json, Right::admin, "cluster.move.start"},
      {"POST /v1/cluster/moves/{topic}/{partition}/abort", abort_move, json, Right::admin,
       "cluster.move.abort"},
      {"POST /v1/cluster/moves/{topic}/{partition}/promote", promote_move, json, Right::admin,
       "cluster.move.promote"},
      {"POST /v1/cluster/moves/{topic}/{partition}/pause", pause_move, json, Right::admin,
       "cluster.move.pause"},
      {"POST /v1/cluster/moves/{topic}/{partition}/resume", resume_move, json, Right::admin,
       "cluster.move.resume"},
      {"POST /v1/cluster/moves/pause", pause_moves, json, Right::admin, "cluster.moves.pause"},
      {"POST /v1/cluster/moves/resume", resume_moves, json, Right::admin, "cluster.moves.resume"},
      {"GET /v1/cluster/layout", get_layout, json, Right::admin},
      {"GET /v1/cluster/plans", list_plans, json, Right::admin},
      {"POST /v1/cluster/plans", execute_plan, plan, Right::admin, "cluster.plan.execute"},
      {"POST /v1/cluster/plans/check", check_plan, plan, Right::admin},
      {"POST /v1/cluster/plans/verify", verify_plan_entries, plan, Right::admin},
      {"POST /v1/cluster/plans/cancel", cancel_plan_entries, plan, Right::admin,
       "cluster.plan.cancel"},
      {"GET /v1/cluster/plans/{id}", get_plan, json, Right::admin},
      {"GET /v1/cluster/plans/{id}/verify", verify_plan, json, Right::admin},
      {"GET /v1/cluster/plans/{id}/revert", revert_plan, json, Right::admin},
      {"POST /v1/cluster/plans/{id}/cancel", cancel_plan, json, Right::admin,
       "cluster.plan.cancel"},
      {"POST /v1/cluster/pins", add_pins, json, Right::admin, "cluster.pin"},
      {"POST /v1/cluster/pins/remove", remove_pins, json, Right::admin, "cluster.unpin"},
      {"GET /v1/cluster/throttle", get_throttle, json, Right::admin},
      {"PUT /v1/cluster/throttle", set_throttle, json, Right::admin, "cluster.throttle.set"},
      {"DELETE /v1/cluster/throttle", clear_throttle, json, Right::admin, "cluster.throttle.clear"},
      {"GET /v1/cluster/disks", list_disks, json, Right::admin},
      {"POST /v1/cluster/members/{id}/disks/drain", drain_disk, json, Right::admin,
       "cluster.disk.drain"},
      {"DELETE /v1/cluster/members/{id}/disks/drain", cancel_disk_drain, json, Right::admin,
       "cluster.disk.drain.cancel"},
      {"GET /v1/cluster/quarantine", list_quarantine, json, Right::admin},
      {"POST /v1/cluster/members/{id}/quarantine/salvage", salvage_quarantined, json, Right::admin,
       "cluster.quarantine.salvage"},
      {"POST /v1/cluster/members/{id}/quarantine/remove", remove_quarantined, json, Right::admin,
       "cluster.quarantine.remove"},
      {"POST /v1/cluster/partitions/{topic}/{partition}/reset", reset_partition, json, Right::admin,
       "cluster.partition.reset"},
      {"POST /v1/cluster/partitions/{topic}/{partition}/promote", promote_replica, json,
       Right::admin, "cluster.partition.promote"},
      {"POST /v1/cluster/partitions/{topic}/{partition}/verify", verify_replicas, json,
       Right::admin, "cluster.partition.verify"},
      {"POST /v1/cluster/members/{id}/reset-partitions", reset_member_partitions, json,
       Right::admin, "cluster.member.reset_partitions"},
      {"GET /v1/cluster/features", get_features, json, Right::admin},
      {"POST /v1/cluster/features/raise", raise_features, json, Right::admin,
       "cluster.features.raise"},
      {"GET /v1/cluster/findings", list_findings, json, Right::admin},
      {"POST /v1/cluster/export", export_definitions, json, Right::admin, "cluster.export"},
      {"POST /v1/cluster/import", import_definitions, body_of(kDefinitionsBytesMax), Right::admin,
       "cluster.import"},
      {"GET /v1/cluster/backup/{topic}/positions", backup_positions, json, Right::admin},
      {"GET /v1/cluster/backup/{topic}/ends", backup_ends, json, Right::admin},
      {"POST /v1/cluster/backup/{topic}/{partition}/records", backup_records, json, Right::admin},
      {"POST /v1/cluster/store/claim", claim_store, json, Right::admin, "cluster.store.claim"},
      {"POST /v1/cluster/store/adopt", adopt_store, json, Right::admin, "cluster.store.adopt"},
      {"POST /v1/cluster/partitions/{topic}/{partition}/give-up", give_up_objects, json,
       Right::admin, "cluster.partition.give_up"},
      {"POST /v1/cluster/partitions/{topic}/{partition}/release-fork", release_fork, json,
       Right::admin, "cluster.partition.release_fork"},
      {"GET /v1/whoami", whoami, json, Right::any_user},
      {"GET /ui", redirect_to_status_page, json, Right::anybody},
      {"GET /ui/", status_page, json, Right::anybody},
      {"GET /ui/{file}", status_page_file, json, Right::anybody},
      {"GET /healthz", healthz, json, Right::anybody},
      {"GET /readyz", readyz, json, Right::anybody},
      {"GET /metrics", metrics_text, json, Right::anybody},
      {"GET /v1/openapi.json", openapi, json, Right::any_user},
  };
}

}  // namespace narad::api
