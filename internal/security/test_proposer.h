#pragma once
// A Proposer for tests of this directory and its dependents. It applies commands immediately, or
// refuses them with a given error.
#include <optional>

#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/metastore/rules/apply.h"

namespace narad::security {

class TestProposer final : public metastore::Proposer {
 public:
  explicit TestProposer(Env& env) : changed_(env) {}

  std::optional<Error> refuse;
  std::vector<metastore::Command> refused;
  bool leads = true;
  bool follows = false;  // if it does not lead: whether it has caught up with a leader
  std::function<void()> before_apply;  // simulates a concurrent change that wins the race
  std::size_t proposals = 0;

  metastore::CommandResult apply(const metastore::Command& command) {
    auto next = std::make_shared<metastore::State>(*view_);
    auto result = metastore::apply(*next, next->applied.next(), command);
    metastore::check_invariants(*next);
    view_ = next;
    changed_.notify_all();
    return result;
  }

  Task<Result<metastore::CommandResult>> propose(metastore::Command command) override {
    ++proposals;
    if (refuse) {
      refused.push_back(std::move(command));
      co_return *refuse;
    }
    if (before_apply) std::exchange(before_apply, {})();
    co_return apply(command);
  }
  metastore::ViewPtr view() const override { return view_; }
  Event& changed() override { return changed_; }
  Task<Result<RaftIndex>> barrier(Nanos) override { co_return view_->applied; }
  metastore::LeaderView leader() const override { return {"n1", leads, 1}; }
  bool caught_up() const override { return leads || follows; }

 private:
  metastore::ViewPtr view_ = std::make_shared<const metastore::State>();
  Event changed_;
};

}  // namespace narad::security
