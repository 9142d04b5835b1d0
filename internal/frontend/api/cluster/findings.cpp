// GET /v1/cluster/findings: what puts the cluster at risk. It needs no leader.
#include "internal/frontend/api/cluster/findings.h"

#include "internal/frontend/api/status.h"
#include "internal/placement/plans/plan_service.h"
#include "internal/placement/plans/status.h"
#include "pkg/async/concurrent_tasks.h"
#include "pkg/base/text.h"

namespace narad::api {
namespace {

findings::ThrottleFacts throttle_facts(const metastore::State& state) {
  findings::ThrottleFacts facts{state.move_rate, state.moves_gentle};
  state.topics.for_each([&](const metastore::TopicRowPtr& row) {
    for (std::size_t p = 0; p < row->assignments.size(); ++p) {
      const Assignment& a = row->assignments[p];
      if (a.moving() && a.move_rate != 0) facts.moves[cat(row->topic.name, '/', p)] = a.move_rate;
    }
  });
  return facts;
}

}  // namespace

Task<http::Response> list_findings(Context& context, http::Request) {
  ConcurrentTasks queries(context.env);
  const auto members = queries.add(collect_member_facts(context));
  const auto disks = queries.add(collect_disk_facts(context));
  const auto queues = queries.add(collect_queue_facts(context));
  const auto lacks = queries.add(context.admin.lacks_of_room());
  co_await queries.run();
  auto facts = std::make_shared<findings::Facts>(
      findings::Facts{context.env.clock.wall_millis().value() / 1000,
                      context.admin.cluster_info().leader,
                      std::move(members->value()),
                      std::move(disks->value()),
                      {},
                      std::move(queues->value())});
  for (findings::MemberFacts& member : facts->members)
    member.lack_of_room = lacks->value()[member.id];
  // The layout lists every partition.
  plans::Service::Reader reader = [facts](const metastore::State& state) -> Result<std::string> {
    facts->topics = plans::current_layout(state, nullptr).topics;
    facts->throttles = throttle_facts(state);
    return findings::findings_json(findings::diagnose(*facts));
  };
  auto body = co_await context.plans->read(plans::Service::Freshness::local, std::move(reader));
  if (!body) co_return fail(context.env.log, "list findings", body.error());
  co_return http::json_response(200, std::move(body).value() + '\n');
}

}  // namespace narad::api
