// GET /v1/backlog: the backlog of a page of topics.
#include "internal/messages/interface/backlogs.h"

#include <set>
#include "internal/core/model/disks/expiry.h"
#include "internal/core/model/queues/consumer.h"
#include "internal/frontend/api/cluster/findings.h"
#include "internal/frontend/api/query_fields.h"
#include "internal/frontend/api/queues/queue_routes.h"
#include "internal/frontend/api/routes.h"
#include "internal/frontend/api/status.h"
#include "internal/frontend/api/topics/topic_page.h"
#include "pkg/json/writer.h"

namespace narad::api {
namespace {

// Returns the stored attributes that promise a protection, which the SQS endpoint would refuse now.
std::string ineffective_attributes_of(const Options& options, const Topic& topic) {
  std::string names;
  if (options.check_queue_attribute == nullptr) return names;
  for (const auto& [name, value] : topic.annotations) {
    if (name != "sqs:Policy" && name != "sqs:KmsMasterKeyId" && name != "sqs:SqsManagedSseEnabled")
      continue;
    const std::string attribute = name.substr(name.find(':') + 1);
    if (!options.check_queue_attribute(topic, attribute, value))
      names += cat(names.empty() ? "" : ", ", attribute);
  }
  return names;
}

findings::QueueFacts risks_of(const metastore::State& state, const Topic& topic,
                              const messages::TopicBacklog& backlog, UnixMillis now) {
  findings::QueueFacts risks{topic.name, backlog.partitions_at_ack_limit};
  risks.paused = topic.paused;
  if (const auto limit = messages::limit_reached(topic, messages::load_of(backlog)))
    risks.full = limit == messages::TopicLimit::bytes ? "max_size_bytes" : "max_backlog_messages";
  const security::LinkStanding link = security::link_standing(state, topic);
  if (link != security::LinkStanding::good)
    risks.dead_letter_link = link == security::LinkStanding::revoked ? "revoked" : "doubtful";
  if (security::reveals_parent(state, topic)) risks.parent_link = "doubtful";
  const auto stored_ms =
      static_cast<std::int64_t>(std::min<std::uint64_t>(backlog.stored_for_ms, INT64_MAX / 2));
  if (topic.retention_ms == 0 || stored_ms < topic.retention_ms - topic.retention_ms / 5)
    return risks;
  const UnixMillis committed(now.value() - stored_ms);
  const auto grace = overdue_kept_until(not_before_creation(committed, topic.created_at_s),
                                        topic.retention_ms, state.expiry_since);
  risks.overdue = grace && *grace > now;
  risks.expires_s =
      (risks.overdue ? grace->value() : committed.value() + topic.retention_ms) / 1000;
  return risks;
}

// Such topics keep messages without having consumers.
std::set<Incarnation> dead_letter_topics(const metastore::State& state) {
  std::set<Incarnation> found;
  state.topics.for_each([&](const auto& row) { found.insert(row->topic.dead_letter_incarnation); });
  return found;
}

// A parent or a replica needs no consumers if something else ends its messages.
bool is_unattended(const Topic& topic, const messages::TopicBacklog& backlog) {
  const bool is_copied = !topic.children.empty() || topic.replica;
  if (is_copied && (topic.retention_ms != 0 || topic.fanout_only)) return false;
  return backlog.ready() > 0 && backlog.consumers == 0u && backlog.in_flight == 0 &&
         backlog.partitions_unavailable == 0 && !topic.paused &&
         std::chrono::milliseconds(backlog.ready_age_ms) > kConsumerMemory;
}

// Writes the members that are present only if the topic needs attention.
void write_risks(json::Writer& w, const findings::QueueFacts& risks) {
  if (risks.partitions_at_ack_limit > 0)
    w.member("partitions_at_ack_limit", risks.partitions_at_ack_limit);
  if (!risks.dead_letter_link.empty()) w.member("dead_letter_link", risks.dead_letter_link);
  if (!risks.parent_link.empty()) w.member("parent_link", risks.parent_link);
  if (risks.paused) w.member("paused", true);
  if (!risks.full.empty()) w.member("full", risks.full);
  if (risks.overdue) w.member("overdue", true);
  if (risks.expires_s != 0) w.member("expires_at", risks.expires_s);
}

std::string backlog_body(const metastore::State& state, UnixMillis now,
                         const std::vector<metastore::TopicRowPtr>& rows,
                         const messages::BacklogSummary& summary,
                         std::string_view next_page_token) {
  json::Writer w;
  w.begin_object().member("next_page_token", next_page_token).key("topics").begin_array();
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const messages::TopicBacklog& backlog = summary.topics[i];
    w.begin_object()
        .member("name", rows[i]->topic.name)
        .member("id", to_hex16(rows[i]->topic.incarnation.value()))
        .member("partitions", std::uint64_t{rows[i]->assignments.size()})
        .member("partitions_unavailable", backlog.partitions_unavailable)
        .member("backlog", backlog.messages)
        .member("in_flight", backlog.in_flight)
        .member("size_bytes", backlog.size_bytes)
        .member("oldest_age_seconds", backlog.oldest_age_ms / 1000)
        .member("ready", backlog.ready())
        .member("delayed", backlog.delayed)
        .member("exhausted", backlog.exhausted)
        .member("complete", backlog.partitions_unavailable == 0);
    if (rows[i]->topic.ordering.ordered) w.member("behind_key", backlog.behind_key);
    w.member("oldest_ready_age_seconds", backlog.ready_age_ms / 1000);
    w.key("produced_per_second").raw(format_rate(backlog.produced_per_ks));
    w.key("settled_per_second").raw(format_rate(backlog.settled_per_ks));
    w.member("consumers", backlog.consumers);
    w.member("finished_bytes", backlog.finished_bytes);
    w.key("failed_per_second").raw(format_rate(backlog.failed_per_ks));
    w.key("dead_lettered_per_second").raw(format_rate(backlog.dead_lettered_per_ks));
    if (backlog.in_parent) {
      w.member("in_parent", backlog.in_parent->messages)
          .member("in_parent_complete", backlog.in_parent->complete);
    }
    write_risks(w, risks_of(state, rows[i]->topic, backlog, now));
    w.end_object();
  }
  w.end_array().key("unavailable_nodes").begin_array();
  for (const auto& [node, error] : summary.unavailable_nodes) {
    w.begin_object().member("node", node).member("error", error).end_object();
  }
  w.end_array().end_object();
  return w.take() + '\n';
}

}  // namespace

Task<std::vector<findings::QueueFacts>> collect_queue_facts(Context& context) {
  constexpr std::size_t kPageTopics = 1000;
  std::vector<findings::QueueFacts> all;
  const std::set<Incarnation> dead_letters = dead_letter_topics(*context.broker.view());
  for (std::string after; context.options.backlogs != nullptr;) {
    const metastore::ViewPtr view = context.broker.view();
    const auto rows = view->topics.after(after, kPageTopics);
    if (rows.empty()) break;
    messages::BacklogSummary summary = co_await context.options.backlogs->summarize(rows);
    for (std::size_t i = 0; i < rows.size(); ++i) {
      const Topic& topic = rows[i]->topic;
      messages::TopicBacklog& backlog = summary.topics[i];
      findings::QueueFacts& facts =
          all.emplace_back(risks_of(*view, topic, backlog, context.env.clock.wall_millis()));
      facts.ineffective_attributes = ineffective_attributes_of(context.options, topic);
      facts.unattended = summary.has_all_consumers && is_unattended(topic, backlog) &&
                         !dead_letters.contains(topic.incarnation);
      if (security::owner_lacks_grant(*view, topic)) facts.owner_without_grant = topic.owner;
      facts.retention_ms = topic.retention_ms;
      if (topic.keep_acked != kKeepAckedForever)
        facts.finished_kept_ms = topic.freed_after_ms().value_or(topic.retention_ms);
      facts.is_replica = topic.replica;
      facts.is_parent = !topic.children.empty();
      facts.unsettled_bytes =
          backlog.size_bytes - std::min(backlog.size_bytes, backlog.finished_bytes);
      facts.held = backlog.held;
      facts.held_in = backlog.held_in;
      if (backlog.held.by != HeldSpace::By::nothing)
        facts.held_on = rows[i]->assignments[backlog.held_in.value()].owner_node;
      facts.keeps_finished = !topic.freed_after_ms();
      facts.on_disks = std::move(backlog.on_disks);
    }
    after = rows.back()->topic.name;
  }
  co_return all;
}

Task<http::Response> list_backlog(Context& context, http::Request request) {
  auto query = parse_list_query(http::Query(request.query()));
  if (!query) co_return fail(context.env.log, "list backlog", query.error());
  if (context.options.backlogs == nullptr) {
    co_return http::error_response(503, "this node does not track the backlog of topics");
  }
  const auto [rows, next] =
      readable_topics(*context.broker.view(), query.value(), call_of(request).caller);
  const messages::BacklogSummary summary = co_await context.options.backlogs->summarize(rows);
  co_return http::json_response(
      200,
      backlog_body(*context.broker.view(), context.env.clock.wall_millis(), rows, summary, next));
}

}  // namespace narad::api
