#include "internal/placement/moves/host/move_world_for_test.h"

#include "internal/core/model/feature_level.h"

namespace narad::moves::host::testing {

Task<Result<metastore::CommandResult>> FakeLeaderLink::propose(metastore::Command command) {
  ++proposals;
  if (!reachable) {
    co_await sleep_for(env_, 500ms);
    co_return Error(Errc::unavailable, "no leader");
  }
  const bool late =
      first_use_takes > Nanos(0) && std::holds_alternative<metastore::MarkUsed>(command);
  auto result = co_await inner_.propose(std::move(command));
  if (late) co_await sleep_for(env_, first_use_takes);
  if (late || lose_answers) co_return Error(Errc::unknown_outcome, "the answer was lost");
  co_return result;
}

Task<Result<RaftIndex>> FakeLeaderLink::barrier(Nanos deadline) {
  if (!reachable) {
    co_await sleep_for(env_, 500ms);
    co_return Error(Errc::unavailable, "no leader");
  }
  co_return co_await inner_.barrier(deadline);
}

metastore::LeaderView FakeLeaderLink::leader() const {
  return reachable ? inner_.leader() : metastore::LeaderView{};
}

MoveWorld::~MoveWorld() {
  if (booted) stop();
}

Env& MoveWorld::boot() {
  solo.machine.boot([this](Env&) { return std::make_shared<Held>(*this); });
  return solo.machine.env();
}

void MoveWorld::start() {
  booted = std::make_unique<Booted>();
  run(open(*this));
}

Task<void> MoveWorld::open(MoveWorld& w) {
  Env& env = w.env;
  Booted& l = *w.booted;
  datadir::DataDirOptions where;
  where.data_dir = "/data";
  where.default_node_id = "here";
  where.holder = "a test";
  auto dir = [&env, where] {
    return datadir::DataDir::open(env.fs, env.random, UnixMillis(1), where);
  };
  auto data = co_await blocking(env, "data", std::move(dir));
  l.data = std::move(data.value());
  metastore::MetastoreOptions options;
  options.node_id = "here";
  auto store = co_await metastore::Metastore::open(env, l.data->metastore_path(), options);
  l.store = std::move(store.value());
  l.leader_link = std::make_unique<FakeLeaderLink>(env, *l.store);
  l.leader_link->reachable = w.reachable_at_start;
  auto lease = [&w] { return w.proof; };
  l.source = std::make_unique<Source>(env, "here", *l.leader_link, w.has_peers, std::move(lease),
                                      w.timing);
  storage::PartitionsOptions how;
  how.node_id = "here";
  how.log = w.knobs;
  how.gate = [source = l.source.get()](const TopicPartition& id, const Assignment& row) {
    return source->gate(id, row);
  };
  l.partitions =
      std::make_unique<storage::Partitions>(env, std::move(how), *l.data, *l.leader_link);
  l.seen = std::make_unique<SourcePartitions>(env, *l.partitions, *l.leader_link);
  l.source->attach(*l.seen);
  l.source->start();
  l.broker = std::make_unique<broker::LocalBroker>(env, "here", *l.leader_link, *l.partitions,
                                                   l.source.get());
}

void MoveWorld::stop() {
  run(close(*this));
  booted.reset();
}

Task<void> MoveWorld::close(MoveWorld& w) {
  co_await w.booted->source->stop();
  co_await w.booted->partitions->close_all();
  co_await w.booted->store->close();
}

void MoveWorld::crash() {
  solo.kill();
  boot();
}

void MoveWorld::begin(std::uint32_t partitions, std::uint64_t records) {
  start();
  propose(metastore::RaiseFeatureLevel{kSupportedFeatureLevel, RaftIndex(0)});
  join("here");
  metastore::TopicSpec spec;
  spec.name = "orders";
  spec.partitions = partitions;
  spec.visibility_timeout_ms = 30'000;
  spec.max_in_flight_per_partition = 100;
  spec.max_acked_ahead_per_partition = 100;
  topic = run(metastore::create_topic(env, *booted->store, spec)).value();
  join("there");
  join("away");
  for (std::uint32_t p = 0; p < partitions && records > 0; ++p) {
    ASSERT_TRUE(produce(p, records));
  }
}

void MoveWorld::join(std::string id) {
  propose(metastore::RegisterMember{
      id, "h:1", "c:1", "boot", {booted->data->disks()[0].id}, UnixMillis(1)});
}

metastore::CommandResult MoveWorld::propose(metastore::Command command) {
  auto result = run(booted->store->propose(std::move(command)));
  EXPECT_TRUE(result);
  if (!result) return {};
  EXPECT_TRUE(result.value().done()) << result.value().text;
  return result.value();
}

bool MoveWorld::wait_for(const std::function<bool()>& done, Nanos limit) {
  return solo.sim.run_until(done, limit);
}

Assignment MoveWorld::row(std::uint32_t p) {
  return *booted->store->view()->assignment("orders", PartitionId(p));
}

CommitBatch MoveWorld::batch(std::uint32_t p, std::uint64_t count, std::size_t bytes) {
  CommitBatch b;
  b.incarnation = topic.incarnation;
  b.origin = OriginId(1);
  for (std::uint64_t i = 0; i < count; ++i) {
    auto message = std::make_shared<Message>();
    message->incarnation = topic.incarnation;
    message->topic = "orders";
    message->partition = PartitionId(p);
    message->key = "k";
    std::string payload = cat("record ", ++produced, " ");
    payload.resize(std::max(bytes, payload.size()), '.');
    message->payload = std::move(payload);
    b.records.push_back({Sequence(produced), std::move(message)});
  }
  return b;
}

Task<Result<CommitOutcome>> MoveWorld::committing(std::uint32_t p, std::uint64_t count,
                                                  std::size_t bytes) {
  return booted->broker->commit({"orders", PartitionId(p)}, batch(p, count, bytes));
}

Result<CommitOutcome> MoveWorld::produce(std::uint32_t p, std::uint64_t count, std::size_t bytes) {
  return run(committing(p, count, bytes));
}

std::vector<ReceiptHandle> MoveWorld::consume(std::uint32_t max, std::optional<std::uint32_t> p) {
  std::optional<PartitionId> pinned;
  if (p) pinned = PartitionId(*p);
  auto got = run(booted->broker->consume("orders", topic.incarnation, pinned, max));
  std::vector<ReceiptHandle> handles;
  EXPECT_TRUE(got) << got.error().text();
  if (!got) return handles;
  for (const auto& message : got.value()) handles.push_back(message.handle);
  return handles;
}

Result<void> MoveWorld::settle_one(ReceiptHandle handle, SettleMode mode) {
  std::vector<ReceiptHandle> handles{handle};
  return run(booted->broker->settle("orders", topic.incarnation, std::move(handles), mode)).front();
}

std::shared_ptr<storage::OpenPartition> MoveWorld::opened(std::uint32_t p) {
  return booted->partitions->find_open({"orders", PartitionId(p)});
}

std::string MoveWorld::path(std::uint32_t p, const std::string& name) {
  return join_path(datadir::partition_path(booted->data->disks()[0], {"orders", PartitionId(p)}),
                   name);
}

RaftIndex MoveWorld::set_target(const std::string& to, std::uint32_t p) {
  propose(metastore::SetTarget{"orders", topic.incarnation, PartitionId(p), "here", row(p).move_id,
                               to, booted->data->disks()[0].id, "operator"});
  return row(p).move_id;
}

void MoveWorld::clear_target(std::uint32_t p) {
  propose(metastore::ClearTarget{"orders", topic.incarnation, PartitionId(p), row(p).target_node,
                                 row(p).move_id, "test"});
}

MoveRef MoveWorld::move(std::uint32_t p) {
  return {{"orders", PartitionId(p)}, topic.incarnation, row(p).move_id};
}

Result<wire::FreezeAnswer> MoveWorld::freeze(std::uint32_t p) {
  wire::FreezeRequest request;
  request.move = move(p);
  return run(booted->source->freeze(std::move(request)));
}

Result<wire::FreezeAnswer> MoveWorld::extend(const wire::FreezeToken& token,
                                             std::optional<Offset> expect, std::uint32_t p) {
  wire::FreezeRequest request;
  request.move = move(p);
  request.token = token;
  request.expect_hwm = expect;
  return run(booted->source->freeze(std::move(request)));
}

void MoveWorld::flip(const wire::FreezeToken& token, std::uint32_t p) {
  propose(metastore::CompleteMove{"orders", topic.incarnation, PartitionId(p), "here",
                                  row(p).move_id, token.epoch});
}

}  // namespace narad::moves::host::testing
