#include "internal/operations/admin/replicas.h"

#include <utility>
#include <vector>

#include "internal/cluster/peer/rpc.h"
#include "internal/cluster/peer/server.h"
#include "internal/replication/replicas/replica_service.h"
#include "internal/replication/scrub/verifier.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/shorten.h"
#include "pkg/base/text.h"

namespace narad::admin {
namespace {

constexpr Nanos kReplicaSurveyDeadline = std::chrono::seconds(2);
constexpr peer::Procedure kWhyWaiting{.method = http::Method::get,
                                      .path = "/peer/v1/replica/waiting/{topic}/{partition}",
                                      .lane = peer::Lane::control,
                                      .deadline = kReplicaSurveyDeadline};
constexpr std::size_t kWaitingBytesMax = 1'000;

// The body of the response is the reason as plain text.
Task<http::Response> serve_waiting(const replication::Service* service, http::Request request) {
  const auto index = parse_number<std::uint32_t>(request.match.param("partition"));
  if (!index) co_return http::error_response(400, "invalid partition");
  http::Response response;
  response.content_type = "text/plain";
  response.body =
      service->why_waiting({std::string(request.match.param("topic")), PartitionId(*index)});
  co_return response;
}

}  // namespace

Replicas::Replicas(Env& env, std::string node_id, metastore::Proposer& metastore,
                   replication::Service& service, scrub::Verifier& verifier, peer::Caller& peers)
    : env_(env),
      self_(std::move(node_id)),
      metastore_(metastore),
      service_(service),
      verifier_(verifier),
      peers_(peers) {}

void Replicas::add_route(peer::Server& server) {
  server.route(kWhyWaiting, [this](const peer::Sender&, http::Request request) {
    return serve_waiting(&service_, std::move(request));
  });
}

Task<operations::ReplicaSurvey> Replicas::survey(TopicPartition id, Assignment row) {
  ConcurrentTasks queries(env_);
  std::vector<ConcurrentTasks::Slot<Result<operations::ReplicaLog>>> logs;
  logs.reserve(row.replicas.size());
  for (const PartitionReplica& replica : row.replicas) {
    logs.push_back(queries.add(log_of(replica, id, row.incarnation)));
  }
  const auto waiting = queries.add(waiting_at(row.owner_node, std::move(id)));
  co_await queries.run();
  operations::ReplicaSurvey found;
  for (std::size_t i = 0; i < logs.size(); ++i) {
    found.logs.emplace(row.replicas[i].node, std::move(logs[i]->value()));
  }
  found.waiting = std::move(waiting->value());
  co_return found;
}

Task<Result<operations::ReplicaLog>> Replicas::log_of(PartitionReplica replica, TopicPartition id,
                                                      Incarnation incarnation) {
  auto asking = service_.ask_state(std::move(replica), std::move(id), incarnation);
  const auto answer = co_await with_timeout(env_, kReplicaSurveyDeadline, std::move(asking));
  if (!answer) {
    co_return Error(Errc::unreachable,
                    cat("no response in ", format_duration(kReplicaSurveyDeadline)));
  }
  if (!*answer) co_return answer->error();
  const replication::ReplicaState& state = answer->value();
  co_return operations::ReplicaLog{state.last_epoch, state.end.offset, state.committed,
                                   state.failing, state.lacks_older_than};
}

Task<std::string> Replicas::waiting_at(std::string owner, TopicPartition id) {
  if (owner == self_) co_return service_.why_waiting(id);
  peer::Call call = kWhyWaiting.call_at({id.topic, cat(id.partition)});
  const auto response = co_await peers_.call(std::move(owner), kWhyWaiting.lane, std::move(call),
                                             kWhyWaiting.deadline);
  if (!response || response.value().status != 200) co_return std::string();
  co_return shortened(response.value().body, kWaitingBytesMax, "...");
}

Task<Result<wire::ReplicaComparison>> Replicas::compare(TopicPartition id, std::string page_token) {
  return verifier_.compare(std::move(id), std::move(page_token));
}

Task<Result<>> Replicas::promote(metastore::PromoteReplica entry) {
  metastore::Command command = std::move(entry);
  NARAD_CO_TRY(metastore::require_done(co_await metastore_.propose(std::move(command))));
  co_return ok();
}

}  // namespace narad::admin
