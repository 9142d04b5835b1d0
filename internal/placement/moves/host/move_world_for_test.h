#pragma once
// Test fixture: the owner's side of moves on one simulated machine, with a real metastore, real
// partitions and a fake link to the leader. Node "here" owns every partition of topic "orders";
// "there" and "away" are members to which they may be moved.
#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/messages/broker/local_broker.h"
#include "internal/placement/moves/host/source_partitions.h"
#include "pkg/async/timeout.h"
#include "pkg/base/text.h"
#include "pkg/sim/solo.h"

namespace narad::moves::host::testing {

using namespace std::chrono_literals;

// A metastore whose leader can be out of reach.
class FakeLeaderLink final : public metastore::Proposer {
 public:
  FakeLeaderLink(Env& env, metastore::Metastore& inner) : env_(env), inner_(inner) {}
  bool reachable = true;
  // Applied, but the answer is lost.
  bool lose_answers = false;
  std::uint64_t proposals = 0;
  Nanos first_use_takes{0};  // not zero: and then nobody knows what came of it

  Task<Result<metastore::CommandResult>> propose(metastore::Command command) override;
  metastore::ViewPtr view() const override { return inner_.view(); }
  Event& changed() override { return inner_.changed(); }
  Task<Result<RaftIndex>> barrier(Nanos deadline) override;
  metastore::LeaderView leader() const override;
  bool caught_up() const override { return reachable && inner_.caught_up(); }

 private:
  Env& env_;
  metastore::Metastore& inner_;
};

template <class T>
using Slot = std::shared_ptr<std::optional<T>>;

class MoveWorld : public ::testing::Test {
 protected:
  // The objects of one process of the node, destroyed with it in reverse order.
  struct Booted {
    std::unique_ptr<datadir::DataDir> data;
    std::unique_ptr<metastore::Metastore> store;
    std::unique_ptr<FakeLeaderLink> leader_link;
    std::unique_ptr<Source> source;
    std::unique_ptr<storage::Partitions> partitions;
    std::unique_ptr<SourcePartitions> seen;
    std::unique_ptr<broker::LocalBroker> broker;
  };
  // What the node holds goes when it dies: after its frames, before its loop.
  struct Held {
    explicit Held(MoveWorld& w) : world(w) {}
    ~Held() { world.booted.reset(); }
    MoveWorld& world;
  };

  ~MoveWorld() override;

  Env& boot();
  void start();
  static Task<void> open(MoveWorld& w);
  void stop();
  static Task<void> close(MoveWorld& w);
  void crash();

  // Two partitions, each with `records` committed.
  void begin(std::uint32_t partitions = 2, std::uint64_t records = 5);
  void join(std::string id);
  metastore::CommandResult propose(metastore::Command command);
  // Until everything that is under way has come to an end, about.
  void settle(Nanos time = 100ms) { solo.sim.run_for(time); }
  template <class T>
  T run(Task<T> task) {
    return solo.run([task = std::move(task)](Env&) mutable { return std::move(task); });
  }
  template <class T>
  Slot<T> spawn(Task<T> task) {
    auto slot = std::make_shared<std::optional<T>>();
    asio::co_spawn(env.executor, into(std::move(task), slot), asio::detached);
    return slot;
  }
  template <class T>
  static Task<void> into(Task<T> task, Slot<T> slot) {
    slot->emplace(co_await std::move(task));
  }
  bool wait_for(const std::function<bool()>& done, Nanos limit = 60s);

  // ---- the partition
  Assignment row(std::uint32_t p = 0);
  // The next `count` records of a partition, as one batch.
  CommitBatch batch(std::uint32_t p, std::uint64_t count, std::size_t bytes = 20);
  Task<Result<CommitOutcome>> committing(std::uint32_t p, std::uint64_t count,
                                         std::size_t bytes = 20);
  Result<CommitOutcome> produce(std::uint32_t p, std::uint64_t count, std::size_t bytes = 20);
  std::vector<ReceiptHandle> consume(std::uint32_t max, std::optional<std::uint32_t> p = 0);
  Result<void> settle_one(ReceiptHandle handle, SettleMode mode = SettleMode::ack);
  std::shared_ptr<storage::OpenPartition> opened(std::uint32_t p = 0);
  std::string path(std::uint32_t p, const std::string& name);

  // ---- its move
  RaftIndex set_target(const std::string& to = "there", std::uint32_t p = 0);
  void clear_target(std::uint32_t p = 0);
  MoveRef move(std::uint32_t p = 0);
  Result<Listing> list(std::uint32_t p = 0) { return run(booted->source->listing(move(p))); }
  Result<wire::FreezeAnswer> freeze(std::uint32_t p = 0);
  Result<wire::FreezeAnswer> extend(const wire::FreezeToken& token,
                                    std::optional<Offset> expect = std::nullopt,
                                    std::uint32_t p = 0);
  void flip(const wire::FreezeToken& token, std::uint32_t p = 0);
  // A heartbeat that was answered just now.
  void renew_lease() { proof = LeaseProof{env.clock.boot(), booted->store->view()->applied}; }

  template <class T>
  static void expect_error(const Result<T>& result, Errc code) {
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().code(), code) << result.error().text();
  }

  std::unique_ptr<Booted> booted;
  sim::Solo solo;
  Env& env = boot();
  Topic topic;
  std::uint64_t produced = 0;
  // Of the next start().
  bool has_peers = false;
  bool reachable_at_start = true;
  SourceTiming timing;
  seglog::Knobs knobs;
  std::optional<LeaseProof> proof;
};

}  // namespace narad::moves::host::testing
