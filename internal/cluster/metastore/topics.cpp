#include "internal/cluster/metastore/topics.h"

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

std::int64_t default_keep_acked(const TopicSpec& spec, const Topic* original) {
  const bool tiered = spec.local_retention_ms != 0;
  if (original == nullptr) return spec.retention_ms == 0 || tiered ? 0 : kKeepAckedAsRetention;
  // Only the replica is an archive.
  if ((tiered && !original->tiered()) || (spec.retention_ms == 0 && original->retention_ms != 0))
    return 0;
  // A tiered replica cannot keep messages beyond its own retention.
  const bool too_long =
      original->keep_acked == kKeepAckedForever || original->keep_acked > spec.retention_ms;
  return tiered && spec.retention_ms != 0 && too_long ? 0 : original->keep_acked;
}

CreateTopic create_command(Env& env, TopicSpec spec) {
  spec.incarnation = draw_incarnation(env);
  spec.created_at_s = env.clock.wall_millis().value() / 1000;
  // A topic with one copy is stored in one way, however it was asked for.
  if (spec.replication_factor <= 1 && spec.min_in_sync <= 1)
    spec.replication_factor = spec.min_in_sync = 0;
  return spec;
}

UpdateTopic update_command(const Topic& topic, TopicPatch patch) {
  patch.name = topic.name;
  patch.incarnation = topic.incarnation;
  if (!topic.replicated() && patch.min_in_sync <= 1u && patch.replication_factor <= 1u)
    patch.min_in_sync = patch.replication_factor = std::nullopt;
  return patch;
}

Task<Result<Topic>> create_topic(Env& env, Proposer& proposer, TopicSpec spec) {
  Command command = create_command(env, std::move(spec));
  co_return co_await topic_after(proposer, std::move(command));
}

Task<Result<Topic>> alter_topic(Proposer& proposer, std::string name, TopicPatch patch) {
  const ViewPtr view = proposer.view();
  const TopicRow* row = view->topics.find(name);
  if (row == nullptr) co_return no_such_topic();
  Command command = update_command(row->topic, std::move(patch));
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
