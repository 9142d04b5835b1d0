#include "internal/cluster/metastore/topics.h"

#include "internal/core/model/feature_level.h"
#include "pkg/base/text.h"

namespace narad::metastore {
namespace {

// 64 random bits that are never 0: 0 means "no incarnation" everywhere.
Incarnation draw_incarnation(Env& env) {
  std::uint64_t bits = 0;
  while (bits == 0) bits = env.random.next();
  return Incarnation(bits);
}

// Proposes the command and returns the resulting topic.
Task<Result<Topic>> topic_after(Proposer& proposer, Command command) {
  NARAD_CO_TRY(CommandResult result, require_done(co_await proposer.propose(std::move(command))));
  co_return std::get<Topic>(std::move(result.row));
}

}  // namespace

CreateTopic create_command(Env& env, TopicSpec spec) {
  CreateTopic c;
  c.name = std::move(spec.name);
  c.incarnation = draw_incarnation(env);
  c.partitions = spec.partitions;
  c.retention_ms = spec.retention_ms;
  c.visibility_timeout_ms = spec.visibility_timeout_ms;
  c.max_in_flight_per_partition = spec.max_in_flight_per_partition;
  c.max_acked_ahead_per_partition = spec.max_acked_ahead_per_partition;
  c.created_at_s = env.clock.wall_millis().value() / 1000;
  c.owner = std::move(spec.owner);
  c.check_letter_case = spec.check_letter_case;
  c.schema = std::move(spec.schema);
  c.strict_schema = spec.strict_schema;
  c.retries = std::move(spec.retries);
  c.local_retention_ms = spec.local_retention_ms;
  c.annotations = std::move(spec.annotations);
  c.paused = spec.paused;
  c.ordering = spec.ordering;
  // A topic with one copy needs no feature level, however it was asked for.
  if (spec.replication_factor > 1 || spec.min_in_sync > 1) {
    c.replication_factor = spec.replication_factor;
    c.min_in_sync = spec.min_in_sync;
  }
  return c;
}

Task<Result<Topic>> create_topic(Env& env, Proposer& proposer, TopicSpec spec) {
  Command command = create_command(env, std::move(spec));
  co_return co_await topic_after(proposer, std::move(command));
}

Task<Result<Topic>> alter_topic(Proposer& proposer, std::string name, TopicPatch patch) {
  const ViewPtr view = proposer.view();
  const TopicRow* row = view->topics.find(name);
  if (row == nullptr) co_return no_such_topic();
  UpdateTopic c;
  c.name = std::move(name);
  c.incarnation = row->topic.incarnation;
  c.retention_ms = patch.retention_ms;
  c.visibility_timeout_ms = patch.visibility_timeout_ms;
  c.max_in_flight_per_partition = patch.max_in_flight_per_partition;
  c.max_acked_ahead_per_partition = patch.max_acked_ahead_per_partition;
  c.partitions = patch.partitions;
  c.retries = std::move(patch.retries);
  c.annotations = std::move(patch.annotations);
  c.owner = std::move(patch.owner);
  // Below that level, no topic is paused.
  if (patch.paused == true || view->feature_level >= kOneMessageFeatureLevel)
    c.paused = patch.paused;
  // A topic that stays ordinary needs no feature level.
  NARAD_CO_TRY(patched(row->topic.ordering, patch.ordering, row->topic.partitions));
  if (row->topic.ordering.deduplicates()) c.ordering = patch.ordering;
  // A topic that keeps one copy needs no feature level.
  if (row->topic.replicated() || patch.min_in_sync > 1u || patch.replication_factor > 1u) {
    c.min_in_sync = patch.min_in_sync;
    c.replication_factor = patch.replication_factor;
  }
  // Nor does one that stays untiered.
  if (row->topic.tiered() || patch.local_retention_ms > 0)
    c.local_retention_ms = patch.local_retention_ms;
  Command command = std::move(c);
  co_return co_await topic_after(proposer, std::move(command));
}

Task<Result<Incarnation>> delete_topic(Proposer& proposer, std::string name) {
  const ViewPtr view = proposer.view();
  const TopicRow* row = view->topics.find(name);
  if (row == nullptr) co_return no_such_topic();
  const Incarnation incarnation = row->topic.incarnation;
  Command command = DeleteTopic{std::move(name), incarnation};
  NARAD_CO_TRY(require_done(co_await proposer.propose(std::move(command))));
  co_return incarnation;
}

Task<Result<void>> put_schema(Proposer& proposer, PutSchema version) {
  Command command = std::move(version);
  NARAD_CO_TRY(require_done(co_await proposer.propose(std::move(command))));
  co_return ok();
}

}  // namespace narad::metastore
