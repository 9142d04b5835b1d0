// Handlers that reset one partition, or the lost partitions of a member.
#include <algorithm>
#include <utility>

#include "internal/frontend/api/gate.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/api/topics/topic_json.h"
#include "internal/operations/interface/replica_verdicts.h"
#include "pkg/base/text.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// Lists the other topics that have the partition on another node, unless that disk is lost too.
void write_replicas(json::Writer& w, const metastore::State& state, const PartitionReset& r) {
  const metastore::TopicRow* row = state.topics.find(r.partition.topic);
  if (row == nullptr) return;
  bool any = false;
  for (const metastore::TopicRow* copy : copies_of(state, *row)) {
    const Assignment* a = state.assignment(copy->topic.name, r.partition.partition);
    if (copy == row || a == nullptr || a->owner_node == r.owner) continue;
    const metastore::Member* owner = state.members.find(a->owner_node);
    if (owner == nullptr || std::ranges::count(owner->disks, a->owner_disk) == 0) continue;
    if (!std::exchange(any, true)) w.key("replicas").begin_array();
    w.begin_object().member("topic", copy->topic.name).member("node", a->owner_node).end_object();
  }
  if (any) w.end_array();
}

Offset older_lost_below(const PartitionReset& r) {
  return r.from_store ? r.remote.start : Offset(0);
}

void write_reset(json::Writer& w, const metastore::State& state, const PartitionReset& r) {
  w.begin_object().member("topic", r.partition.topic).member("partition", r.partition.partition);
  w.member("owner", r.owner).member("owner_disk", r.owner_disk);
  w.member("allowed", r.allowed()).member("reset", r.done());
  if (!r.cause.empty()) w.member("cause", r.cause).member("cause_detail", r.cause_text);
  if (r.allowed()) {
    w.member("to", r.to).member("to_disk", r.to_disk);
  } else {
    w.member("rule", r.refusal).member("detail", r.refusal_text);
  }
  if (r.done()) w.member("id", r.id).member("log_id", to_hex16(r.log.value()));
  if (!r.remote.empty()) {
    w.key("remote").begin_object();
    w.member("start_offset", r.remote.start).member("end_offset", r.remote.end);
    w.member("segments", r.remote.segments).member("bytes", r.remote.bytes);
    w.member("kept", r.from_store).end_object();
    if (const Offset below = older_lost_below(r); below > Offset(0))
      w.member("older_lost_below", below);
  }
  write_replicas(w, state, r);
  w.key("copies").begin_array();
  for (const UnservedCopy& copy : r.copies) {
    w.begin_object().member("node", copy.node).member("state", copy.state);
    w.member("path", copy.path).member("bytes", copy.bytes).end_object();
  }
  w.end_array().key("unanswered").begin_array();
  for (const std::string& node : r.unanswered) w.value(node);
  w.end_array().end_object();
}

std::string resets_body(const metastore::State& state, const std::vector<PartitionReset>& resets,
                        bool dry_run) {
  json::Writer w;
  w.begin_object().member("dry_run", dry_run).key("partitions").begin_array();
  for (const PartitionReset& r : resets) write_reset(w, state, r);
  w.end_array().end_object();
  return w.take() + "\n";
}

// REQUIRES: at least one reset is refused.
http::Response refuse_resets(const std::vector<PartitionReset>& resets) {
  Refusal refusal;
  for (const PartitionReset& r : resets) {
    if (!r.allowed()) refusal.reasons.push_back({r.refusal, r.refusal_text});
  }
  refusal.code = refusal.reasons.front().rule;
  refusal.text = refusal.reasons.front().detail;
  if (resets.size() > 1) {
    refusal.text += cat(" (", std::ranges::count_if(resets, &PartitionReset::done), " of ",
                        resets.size(), " partitions were reset)");
  }
  return refuse(refusal);
}

// Returns the text that the audit log adds to the request's subject.
std::string given_up(const std::vector<PartitionReset>& resets) {
  constexpr std::size_t kNamedMax = 20;
  std::string text;
  std::size_t count = 0;
  for (const PartitionReset& r : resets) {
    if (!r.done() || ++count > kNamedMax) continue;
    text += cat(count == 1 ? ", giving up the messages of " : ", ", to_string(r.partition), " (",
                r.owner, " to ", r.to, r.from_store ? ", except those in the object store)" : ")",
                operations::and_older_messages(older_lost_below(r)));
  }
  if (count > kNamedMax) text += cat(" and ", count - kNamedMax, " more");
  return text;
}

// REQUIRES: call.target names the partition or the member.
Task<http::Response> reset(Context& context, const http::Request& request, ResetRequest params) {
  const Call& call = call_of(request);
  auto query = parse_reset_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, "reset partition", query.error());
  const bool dry_run = query.value().dry_run;
  if (dry_run) call.target += " (dry run)";
  if (!dry_run && !query.value().accept_loss) {
    Refusal refusal;
    refusal.code = "loss_not_accepted";
    refusal.text =
        "a reset gives up messages: see which with dry_run=1, and confirm with accept_loss=1";
    refusal.reasons.push_back({refusal.code, refusal.text});
    co_return refuse(refusal);
  }
  params.dry_run = dry_run;
  params.to = query.value().to;
  params.from_store = query.value().from_store;
  params.gives_up_store = query.value().give_up_store;
  params.user = security::name_of(call.caller);
  const auto resets = co_await context.admin.reset_partitions(std::move(params));
  if (!resets) co_return fail_operation(context, call, "reset partition", resets.error());
  call.target += given_up(resets.value());
  if (!dry_run && !std::ranges::all_of(resets.value(), &PartitionReset::allowed)) {
    co_return refuse_resets(resets.value());
  }
  co_return http::json_response(200, resets_body(*context.broker.view(), resets.value(), dry_run));
}

}  // namespace

Task<http::Response> reset_partition(Context& context, http::Request request) {
  const std::string topic(request.match.param("topic"));
  call_of(request).target = cat(topic, '/', request.match.param("partition"));
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!index) co_return http::error_response(400, "invalid partition");
  ResetRequest params;
  params.partition = TopicPartition{topic, PartitionId(*index)};
  co_return co_await reset(context, request, std::move(params));
}

Task<http::Response> reset_member_partitions(Context& context, http::Request request) {
  ResetRequest params;
  params.owner = request.match.param("id");
  call_of(request).target = params.owner;
  co_return co_await reset(context, request, std::move(params));
}

}  // namespace narad::api
