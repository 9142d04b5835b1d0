#pragma once
// The two cases in which records are dispatched by a process that cannot vouch for the earlier
// records of their origin: a mirror's takeover, and a source's replay after a restart. Neither may
// raise the origin's mark, or the partition would skip an earlier record that only another node
// still has. Runs on the node's loop.
#include <functional>
#include <memory>
#include <vector>

#include "internal/messages/dispatch/dispatcher.h"
#include "internal/replication/mirror/store.h"

namespace narad::mirror {

// Passes every call on to another target, and lets a function edit each batch first.
class EditingTarget final : public dispatch::CommitTarget {
 public:
  using Edit = std::function<void(const TopicPartition&, CommitBatch&)>;
  EditingTarget(dispatch::CommitTarget& inner, Edit edit) : inner_(inner), edit_(std::move(edit)) {}

  dispatch::Route route(const TopicPartition& partition, Incarnation incarnation) const override {
    return inner_.route(partition, incarnation);
  }
  Task<Result<CommitOutcome>> commit(TopicPartition partition, CommitBatch batch) override {
    edit_(partition, batch);
    return inner_.commit(std::move(partition), std::move(batch));
  }
  Task<Result<bool>> confirm_gone(std::string topic, Incarnation incarnation) override {
    return inner_.confirm_gone(std::move(topic), incarnation);
  }
  Event& routing_changed() override { return inner_.routing_changed(); }

 private:
  dispatch::CommitTarget& inner_;
  const Edit edit_;
};

// Dispatches the records of some files of one origin, except those that `claim` reports as
// dispatched. Its progress is not stored.
//
// Records arrive at a mirror in any order, but a dispatcher needs ascending sequences. So it is
// given each record's position in the files, and the true sequence is restored in each batch.
class Takeover final : private dispatch::RecordSource {
 public:
  // REQUIRES: the files are sealed, and do not change until stop() has returned, apart from the
  // removal of those that take_finished() returned.
  Takeover(Env& env, OriginId origin, std::vector<StoredFilePtr> files,
           std::shared_ptr<const ingress::Claim> claim, dispatch::CommitTarget& target,
           dispatch::Options options);
  Task<void> stop() { return dispatcher_.stop(); }

  // Returns the files whose records have all been dispatched since the last call.
  std::vector<StoredFilePtr> take_finished();
  bool finished() const { return taken_ == files_.size(); }
  // Returns the number of records that were sent since the last call.
  std::uint64_t take_sent();

 private:
  bool is_open() const override { return true; }
  Sequence checkpoint() const override { return checkpoint_; }
  Sequence durable_end() const override;
  Event& changed() override { return never_; }
  Task<Result<WalRange>> read(Sequence from, std::size_t records_max,
                              std::uint64_t bytes_max) override;
  void advance_checkpoint(Sequence checkpoint) override;
  void set_backlog(Backlog backlog) override {}
  Task<Result<void>> load(std::size_t file);

  Env& env_;
  const OriginId origin_;
  const std::vector<StoredFilePtr> files_;
  const std::shared_ptr<const ingress::Claim> claim_;
  std::map<std::size_t, std::size_t> intact_;  // the records in each file when it was first read
  std::optional<std::size_t> loaded_file_;
  std::vector<MessagePtr> loaded_;
  Sequence checkpoint_;
  std::size_t taken_ = 0;
  std::uint64_t sent_ = 0;
  Event never_;
  EditingTarget target_;
  dispatch::Dispatcher dispatcher_;
};

}  // namespace narad::mirror
