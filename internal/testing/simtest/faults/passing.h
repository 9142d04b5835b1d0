#pragma once
// Wrappers that pass every call on. A planted bug derives from one and overrides what it breaks.
// The wrapped object must outlive the wrapper.
#include <string>
#include <utility>

#include "internal/cluster/metastore/metastore.h"
#include "internal/messages/dispatch/target.h"

namespace narad::simtest {

class PassingProposer : public metastore::Proposer {
 public:
  explicit PassingProposer(metastore::Proposer& inner) : inner_(inner) {}
  Task<Result<metastore::CommandResult>> propose(metastore::Command command) override {
    return inner_.propose(std::move(command));
  }
  metastore::ViewPtr view() const override { return inner_.view(); }
  Event& changed() override { return inner_.changed(); }
  Task<Result<RaftIndex>> barrier(Nanos deadline) override { return inner_.barrier(deadline); }
  metastore::LeaderView leader() const override { return inner_.leader(); }
  bool caught_up() const override { return inner_.caught_up(); }

 protected:
  metastore::Proposer& inner_;
};

class PassingTarget : public dispatch::CommitTarget {
 public:
  explicit PassingTarget(dispatch::CommitTarget& inner) : inner_(inner) {}
  dispatch::Route route(const TopicPartition& partition, Incarnation incarnation) const override {
    return inner_.route(partition, incarnation);
  }
  Task<Result<CommitOutcome>> commit(TopicPartition partition, CommitBatch batch) override {
    return inner_.commit(std::move(partition), std::move(batch));
  }
  Task<Result<bool>> confirm_gone(std::string topic, Incarnation incarnation) override {
    return inner_.confirm_gone(std::move(topic), incarnation);
  }
  Event& routing_changed() override { return inner_.routing_changed(); }

 protected:
  dispatch::CommitTarget& inner_;
};

}  // namespace narad::simtest
