// A property test of exactly-once dispatch: a WAL, a dispatcher and partitions with origin tables,
// under random loss, delay, reordering, refusals, node deaths, crashes and topic deletions. Every
// record acknowledged with 202 must reach the logs at least once, and exactly once unless it was
// rerouted. The same test must catch each bug planted in the model of the WAL, and the mutants of
// Plan in testdata/mutants/hand-off.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "internal/messages/dispatch/plan.h"
#include "pkg/base/text.h"
#include "pkg/sim/rng.h"

namespace narad::dispatch {
namespace {

using namespace std::chrono_literals;

// What goes wrong in one run.
struct Faults {
  bool loss = true;      // messages and answers are lost or late; batches time out
  bool crashes = true;   // of the dispatching node
  bool refusals = true;  // partitions refuse; owners die, come back, are unassigned
  bool write_errors = true;
  bool deletes = true;
};
// Bugs planted in the model of the WAL.
struct WalDefects {
  bool answer_before_sync = false;
  bool dispatch_before_sync = false;
  bool compact_too_much = false;  // the first record that waits for each home, too
};

struct Reach {
  std::uint64_t accepted = 0, committed = 0, rerouted = 0, known = 0, duplicates = 0, late = 0,
                crashes = 0, reloads = 0, discarded = 0, unconfirmed = 0, replays = 0, left_out = 0;
};

struct Record {
  OriginId origin{0};
  MessagePtr message;
  std::uint64_t id = 0;
  bool durable = false;
  bool answered = false;   // 202
  bool compacted = false;  // away
};

struct Partition {
  struct Stored {
    std::uint64_t id;
    Sequence sequence;
    bool rerouted;
  };
  std::vector<Stored> log;
  std::map<OriginId, Sequence> table;
  bool refuses = false;
  OwnerState owner = OwnerState::alive;
  RaftIndex assignment{1};
};

struct Topic {
  std::string name;
  Incarnation incarnation{0};
  std::vector<Partition> partitions;
  bool known = true;  // in this node's view
  bool gone = false;  // in truth
};

class World final : public Routing {
 public:
  World(std::uint64_t seed, Faults faults, WalDefects wal_defects)
      : rng_(seed), faults_(faults), wal_defects_(wal_defects) {
    options_.batch_records_max = rng_.range(1, 6);
    options_.batch_bytes_max = rng_.range(40, 400);
    options_.in_flight_max = rng_.range(1, 8);
    options_.loaded_records_max = rng_.range(4, 200);
    options_.slow_after = std::chrono::milliseconds(rng_.range(8, 400));
    options_.loaded_bytes_max = rng_.range(100, 4000);
    options_.retry = rng_.below(2) == 0 ? 1s : 100ms;
    options_.retry_max = 3s;
    options_.grace = std::chrono::milliseconds(rng_.below(3000));
    for (std::uint64_t t = rng_.range(1, 3); t > 0; --t) {
      Topic topic{cat("t", t), Incarnation(100 + t), {}};
      topic.partitions.resize(1 + rng_.range(0, 8) % 5);
      topics_.push_back(std::move(topic));
    }
    origin_ = OriginId(rng_.next() | 1);
    draw_weights();
    plan_.emplace(options_, persisted_);
  }

  // Empty, or what went wrong.
  std::string run(std::uint64_t steps) {
    for (std::uint64_t i = 0; i < steps && violation_.empty(); ++i) step();
    if (violation_.empty()) calm();
    if (violation_.empty()) check_outcome();
    return violation_;
  }

  Route route(const TopicPartition& tp, Incarnation incarnation) const override {
    Route out;
    out.node = tp.partition.value() % 2 == 0 ? "even" : "odd";
    for (const Topic& topic : topics_) {
      if (topic.name != tp.topic || topic.incarnation != incarnation || !topic.known) continue;
      const Partition& p = topic.partitions[tp.partition.value()];
      out.topic_known = true;
      out.partitions = static_cast<std::uint32_t>(topic.partitions.size());
      out.owner = p.owner;
      out.assignment_index = p.assignment;
    }
    return out;
  }

  Reach reach;

 private:
  struct Flying {
    BatchId id;
    std::uint64_t boot_number;  // of the dispatcher that sent it
    TopicPartition to;
    CommitBatch batch;
  };

  Topic& topic_of(const std::string& name) {
    return *std::find_if(topics_.begin(), topics_.end(),
                         [&](const Topic& t) { return t.name == name; });
  }
  Topic& any_topic() { return topics_[rng_.below(topics_.size())]; }
  Sequence end() const { return Sequence(wal_.size() + 1); }
  const Record& at(Sequence s) const { return wal_[s.value() - 1]; }
  void fail(std::string text) {
    if (violation_.empty()) violation_ = std::move(text);
  }

  // Each seed draws how often each thing happens, so that some runs are mostly of one kind.
  void draw_weights() {
    for (std::uint64_t& weight : weights_) {
      const std::uint64_t scale = rng_.below(3);
      weight = scale == 0 ? weight : scale == 1 ? weight * 4 : (weight + 3) / 4;
    }
  }

  void step() {
    std::uint64_t total = 0;
    for (std::uint64_t weight : weights_) total += weight;
    std::uint64_t draw = rng_.below(total);
    std::size_t what = 0;
    while (draw >= weights_[what]) draw -= weights_[what++];
    switch (what) {
      case 0:
        return accept();
      case 1:
        return sync();
      case 2:
        if (faults_.write_errors) write_error();
        return;
      case 3:
        return dispatch();
      case 4:
        return deliver();
      case 5:
        if (faults_.loss) time_out();
        return;
      case 6:
        if (faults_.loss && !flying_.empty()) take_flying();
        return;
      case 7:
        if (faults_.refusals) disturb();
        return;
      case 8:
        persisted_ = plan_->checkpoint();
        return compact();
      case 9:
        if (faults_.crashes) crash();
        return;
      case 10:
        if (faults_.deletes) disturb_topic();
        return;
      default:
        now_ += std::chrono::milliseconds(rng_.below(1500));
    }
  }

  void accept() {
    for (std::uint64_t n = rng_.range(1, 5); n > 0; --n) {
      Topic& topic = any_topic();
      if (topic.gone) continue;
      Message m;
      m.topic = topic.name;
      m.incarnation = topic.incarnation;
      m.partition = PartitionId(static_cast<std::uint32_t>(rng_.below(topic.partitions.size())));
      m.payload = std::string(rng_.below(60), 'x');
      Record r{origin_, std::make_shared<const Message>(std::move(m)), ++last_id_};
      ids_.emplace(r.message.get(), r.id);
      alive_.push_back(r.message);
      r.answered = wal_defects_.answer_before_sync;
      if (r.answered) answered_.push_back(r);
      wal_.push_back(std::move(r));
    }
  }

  void sync() {
    for (Record& r : wal_) {
      if (r.durable) continue;
      r.durable = true;
      if (!r.answered) answered_.push_back(r);
      r.answered = true;
      ++reach.accepted;
    }
  }

  // The group is refused, and its sequences go to the next one, under the same origin.
  void write_error() {
    while (!wal_.empty() && !wal_.back().durable) wal_.pop_back();
    std::erase_if(answered_, [&](const Record& r) {
      // Answered too early and then refused: a client was told both; not what this is about.
      return !r.durable && r.answered;
    });
  }

  // Compacts a range of the WAL, dropping the records that the plan reports as dispatched.
  void compact() {
    Backlog backlog = plan_->backlog(now_);
    if (wal_defects_.compact_too_much) {
      for (auto& [home, waiting] : backlog.homes) waiting.from = waiting.from.next();
    }
    for (std::size_t i = rng_.below(wal_.size() + 1); i < wal_.size(); ++i) {
      if (backlog.dispatched(Sequence(i + 1), *wal_[i].message)) wal_[i].compacted = true;
    }
  }

  void read() {
    auto request = plan_->read_next(end());
    if (!request) return;
    if (request->from < plan_->stats().next) ++reach.reloads;
    WalRange range{request->from, request->from, {}};
    const Sequence until = std::min(end(), range.from.plus(1 + range.from.value() % 7));
    for (; range.end < until && range.records.size() < request->records_max;
         range.end = range.end.next()) {
      const Record& r = at(range.end);
      if (!r.durable && !wal_defects_.dispatch_before_sync) break;
      if (r.compacted) {
        ++reach.left_out;
      } else {
        range.records.push_back({r.origin, range.end, r.message});
      }
    }
    plan_->offer(range);
  }

  void dispatch() {
    read();
    plan_->on_loop_turn(std::chrono::microseconds(rng_.below(20'000)));
    Actions actions = plan_->next_actions(now_, *this);
    for (Send& send : actions.sends) {
      check_send(send);
      outstanding_.push_back(send.id);
      flying_.push_back({send.id, boot_number_, send.to, std::move(send.batch)});
    }
    for (const ConfirmGone& question : actions.confirms) {
      const bool reached = rng_.below(3) != 0;
      const bool gone = topic_of(question.topic).gone;
      GoneAnswer answer = gone ? GoneAnswer::gone : GoneAnswer::alive;
      if (!reached) answer = GoneAnswer::unknown;
      if (answer != GoneAnswer::gone) ++reach.unconfirmed;
      const auto before = plan_->stats().discarded;
      plan_->on_gone(question.topic, question.incarnation, answer, now_);
      reach.discarded += plan_->stats().discarded - before;
    }
    check();
  }

  void check() const {
    const bool planted = wal_defects_.dispatch_before_sync || wal_defects_.compact_too_much;
    if (!planted) plan_->check_invariants();
  }

  void check_send(const Send& send) {
    const CommitBatch& batch = send.batch;
    std::uint64_t bytes = 0;
    for (const CommitRecord& r : batch.records) {
      bytes += r.message->payload.size();
      const bool home = r.message->partition == send.to.partition;
      if (home == batch.rerouted) fail("the rerouted flag does not fit the partition");
      if (batch.rerouted) rerouted_.insert(ids_.at(r.message.get()));
      if (r.message->incarnation != batch.incarnation) fail("a batch mixes incarnations");
    }
    if (bytes > options_.batch_bytes_max && batch.records.size() > 1) fail("a batch is too large");
  }

  Flying take_flying() {
    // Any of them: messages overtake each other.
    const std::size_t i = rng_.below(flying_.size());
    Flying out = std::move(flying_[i]);
    flying_.erase(flying_.begin() + static_cast<std::ptrdiff_t>(i));
    return out;
  }

  void deliver() {
    if (flying_.empty()) return;
    Flying message = take_flying();
    const bool took = commit(message.to, message.batch);
    const auto it = std::find(outstanding_.begin(), outstanding_.end(), message.id);
    if (message.boot_number != boot_number_ || it == outstanding_.end()) {
      ++reach.late;
      return;
    }
    if (faults_.loss && rng_.below(8) == 0) return;  // the answer is lost
    outstanding_.erase(it);
    plan_->on_result(message.id, took ? BatchResult::committed : BatchResult::failed, now_);
    check();
  }

  // The owner's side: the origin table filters duplicates, except in rerouted batches.
  bool commit(const TopicPartition& tp, const CommitBatch& batch) {
    Topic& topic = topic_of(tp.topic);
    Partition& p = topic.partitions[tp.partition.value()];
    if (topic.gone || p.refuses || p.owner != OwnerState::alive) return false;
    if (batch.assignment_index != p.assignment) return false;
    for (const CommitRecord& r : batch.records) {
      const std::uint64_t id = ids_.at(r.message.get());
      Sequence& last = p.table[batch.origin];
      if (!batch.rerouted && r.sequence <= last) {
        ++reach.known;
        continue;
      }
      p.log.push_back({id, r.sequence, batch.rerouted});
      if (!batch.rerouted) last = r.sequence;
      (batch.rerouted ? reach.rerouted : reach.committed) += 1;
    }
    return true;
  }

  // The dispatcher gives up on a batch; the message may still be on its way, or have arrived.
  void time_out() {
    if (outstanding_.empty()) return;
    const std::size_t i = rng_.below(outstanding_.size());
    const BatchId id = outstanding_[i];
    outstanding_.erase(outstanding_.begin() + static_cast<std::ptrdiff_t>(i));
    plan_->on_result(id, BatchResult::failed, now_);
    check();
  }

  void disturb() {
    Topic& topic = any_topic();
    Partition& p = topic.partitions[rng_.below(topic.partitions.size())];
    switch (rng_.below(4)) {
      case 0:
        p.refuses = !p.refuses;
        return;
      case 1:
        p.owner = p.owner == OwnerState::alive ? OwnerState::dead : OwnerState::alive;
        break;
      case 2:
        p.owner = p.owner == OwnerState::alive ? OwnerState::unassigned : OwnerState::alive;
        break;
      default:
        p.assignment = p.assignment.next();
    }
    if (rng_.below(2) == 0) plan_->on_routing_changed();
  }

  // The view lags, or the topic is deleted for good.
  void disturb_topic() {
    Topic& topic = any_topic();
    if (rng_.below(40) == 0) {
      topic.gone = true;
      topic.known = false;
    } else if (!topic.gone) {
      topic.known = !topic.known;
    }
    plan_->on_routing_changed();
  }

  void crash() {
    ++reach.crashes;
    while (!wal_.empty() && !wal_.back().durable) wal_.pop_back();
    if (plan_->stats().next > persisted_) ++reach.replays;
    ++boot_number_;
    outstanding_.clear();
    origin_ = OriginId(rng_.next() | 1);
    // What was handed over before the checkpoint is gone, whatever the checkpoint says.
    if (persisted_ > end()) persisted_ = end();
    plan_.emplace(options_, persisted_);
  }

  // All is healed; everything must come to an end.
  void calm() {
    sync();
    for (Topic& topic : topics_) {
      topic.known = !topic.gone;
      for (Partition& p : topic.partitions) {
        p.refuses = false;
        p.owner = OwnerState::alive;
      }
    }
    faults_ = Faults{false, false, false, false, false};
    plan_->on_routing_changed();
    for (int i = 0; i < 20000; ++i) {
      for (int n = 0; n < 8; ++n) dispatch();
      while (!flying_.empty()) deliver();
      while (!outstanding_.empty()) time_out();
      if (!violation_.empty() || plan_->stats().undispatched == 0) {
        if (plan_->stats().next == end()) break;
      }
      now_ += 500ms;
    }
    if (plan_->stats().next != end() || plan_->stats().undispatched != 0) {
      fail(cat("stuck: ", plan_->stats().undispatched, " records are undispatched, the next is ",
               plan_->stats().next, " of ", end()));
    }
  }

  void check_outcome() {
    std::map<std::uint64_t, std::uint64_t> copies;
    for (const Topic& topic : topics_) {
      for (const Partition& p : topic.partitions) {
        Sequence last{0};
        for (const Partition::Stored& s : p.log) {
          ++copies[s.id];
          if (s.rerouted || rerouted_.contains(s.id)) continue;  // a replay may come later
          if (s.sequence <= last) fail(cat("record ", s.id, " out of order at home"));
          last = s.sequence;
        }
      }
    }
    for (const Record& r : answered_) {
      if (topic_of(r.message->topic).gone) continue;
      const std::uint64_t n = copies[r.id];
      if (n == 0) fail(cat("record ", r.id, " was answered 202 and is lost"));
      if (n > 1) {
        ++reach.duplicates;
        // Rerouted records may come twice, but only if an outcome was unknown or a crash forgot it.
        if (!rerouted_.contains(r.id)) fail(cat("record ", r.id, " is there ", n, " times"));
        if (exact_) fail(cat("record ", r.id, " is there ", n, " times, and nothing was lost"));
      }
    }
  }

  sim::Rng rng_;
  Faults faults_;
  std::array<std::uint64_t, 12> weights_{15, 15, 2, 24, 20, 6, 3, 10, 3, 1, 1, 8};
  const bool exact_ = !faults_.loss && !faults_.crashes;
  WalDefects wal_defects_;
  PlanOptions options_;
  std::vector<Topic> topics_;
  std::vector<Record> wal_;  // record n has sequence n + 1
  std::vector<Record> answered_;
  std::map<const Message*, std::uint64_t> ids_;
  std::vector<MessagePtr> alive_;  // so that no two messages ever have one address
  std::set<std::uint64_t> rerouted_;
  std::uint64_t last_id_ = 0;
  OriginId origin_{1};
  Sequence persisted_{1};
  std::optional<Plan> plan_;
  std::uint64_t boot_number_ = 1;
  std::vector<BatchId> outstanding_;  // as the living plan sees it
  std::vector<Flying> flying_;
  Nanos now_{0};
  std::string violation_;
};

constexpr std::uint64_t kSteps = 600;

std::string first_violation(std::uint64_t seeds, Faults faults, WalDefects wal) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    std::string violation = World(seed, faults, wal).run(kSteps);
    if (!violation.empty()) return cat("seed ", seed, ": ", violation);
  }
  return {};
}

TEST(Handoff_AnyFaults, EveryRecord_AtLeastOnceAndOnceUnlessRerouted) {
  Reach all;
  for (std::uint64_t seed = 1; seed <= 250; ++seed) {
    World world(seed, Faults{}, {});
    ASSERT_EQ(world.run(kSteps), "") << "seed " << seed;
    const Reach& r = world.reach;
    all.accepted += r.accepted;
    all.committed += r.committed;
    all.rerouted += r.rerouted;
    all.known += r.known;
    all.duplicates += r.duplicates;
    all.late += r.late;
    all.crashes += r.crashes;
    all.reloads += r.reloads;
    all.discarded += r.discarded;
    all.unconfirmed += r.unconfirmed;
    all.replays += r.replays;
    all.left_out += r.left_out;
  }
  std::cout << "accepted " << all.accepted << ", committed at home " << all.committed
            << ", rerouted " << all.rerouted << ", recognised " << all.known << ", duplicates "
            << all.duplicates << ", late messages " << all.late << ", crashes " << all.crashes
            << ", replays " << all.replays << ", reads again " << all.reloads << ", discarded "
            << all.discarded << ", unconfirmed " << all.unconfirmed << "\n";
  // The rare paths were visited.
  for (std::uint64_t n : {all.rerouted, all.known, all.duplicates, all.late, all.crashes,
                          all.reloads, all.discarded, all.unconfirmed, all.replays, all.left_out}) {
    EXPECT_GT(n, 100u);
  }
}

TEST(Handoff_NothingLostAndNoCrash, EveryRecord_ExactlyOnceEvenRerouted) {
  Faults faults;
  faults.loss = false;
  faults.crashes = false;
  std::uint64_t rerouted = 0;
  for (std::uint64_t seed = 1; seed <= 150; ++seed) {
    World world(seed, faults, {});
    ASSERT_EQ(world.run(kSteps), "") << "seed " << seed;
    rerouted += world.reach.rerouted;
  }
  EXPECT_GT(rerouted, 300u);
}

TEST(Handoff_DispatchedBeforeSyncedPlanted, Run_IsCaught) {
  WalDefects defects;
  defects.dispatch_before_sync = true;
  EXPECT_THAT(first_violation(500, Faults{}, defects), testing::HasSubstr("record "));
}

TEST(Handoff_CompactedTooMuchPlanted, Run_IsCaught) {
  WalDefects defects;
  defects.compact_too_much = true;
  EXPECT_THAT(first_violation(500, Faults{}, defects),
              testing::AnyOf(testing::HasSubstr("is lost"), testing::HasSubstr("stuck")));
}

TEST(Handoff_AnsweredBeforeSyncPlanted, Run_IsCaught) {
  WalDefects defects;
  defects.answer_before_sync = true;
  EXPECT_THAT(first_violation(500, Faults{}, defects), testing::HasSubstr("is lost"));
}

}  // namespace
}  // namespace narad::dispatch
