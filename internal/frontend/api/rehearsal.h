#pragma once
// Rehearsal is a private copy of the metadata. It applies commands by the cluster's rules, and
// stores and sends nothing. Runs on the node's event loop.
#include "internal/cluster/metastore/metastore.h"
#include "internal/cluster/metastore/rules/apply.h"

namespace narad::api {

class Rehearsal final : public metastore::Proposer {
 public:
  // With `has_store`, a topic can be tiered, because the first such topic registers the node's
  // object store.
  Rehearsal(Env& env, const metastore::ViewPtr& start, bool has_store) : env_(env), changed_(env) {
    auto copy = std::make_shared<metastore::State>(*start);
    if (copy->store_id == 0 && has_store) copy->store_id = 1;
    view_ = std::move(copy);
  }

  Task<Result<metastore::CommandResult>> propose(metastore::Command command) override {
    co_await yield(env_);  // a file may have many thousands of topics
    auto next = std::make_shared<metastore::State>(*view_);
    metastore::CommandResult result = metastore::apply(*next, next->applied.next(), command);
    view_ = std::move(next);
    co_return result;
  }
  metastore::ViewPtr view() const override { return view_; }
  Event& changed() override { return changed_; }
  Task<Result<RaftIndex>> barrier(Nanos) override { co_return view_->applied; }
  metastore::LeaderView leader() const override { return {}; }
  bool caught_up() const override { return true; }

 private:
  Env& env_;
  metastore::ViewPtr view_;
  Event changed_;
};

}  // namespace narad::api
