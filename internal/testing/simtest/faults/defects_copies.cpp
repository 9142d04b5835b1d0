// Planted bugs in the links that fan-out sees, and in the commits to children and dead-letter
// topics.
#include <algorithm>

#include "internal/testing/simtest/faults/defects.h"
#include "internal/testing/simtest/faults/passing.h"

namespace narad::simtest {
namespace {

class DefectiveLinks final : public PassingProposer {
 public:
  DefectiveLinks(Defect defect, metastore::Proposer& inner)
      : PassingProposer(inner), defect_(defect) {}

  metastore::ViewPtr view() const override {
    if (inner_.view() == original_) return edited_;
    original_ = inner_.view();
    auto state = std::make_shared<metastore::State>(*original_);
    original_->topics.for_each([&](const metastore::TopicRowPtr& row) {
      metastore::TopicRow edited = *row;
      edit(edited.topic);
      state->topics.put(std::make_shared<const metastore::TopicRow>(std::move(edited)));
    });
    edited_ = std::move(state);
    return edited_;
  }

 private:
  void edit(Topic& topic) const {
    if (defect_ == Defect::delay_cut_short) topic.fanout_delay_ms -= topic.fanout_delay_ms / 4;
    for (Offset& offset : topic.attach_offsets) {
      if (defect_ == Defect::cursor_starts_late) offset = offset.plus(1000);
      if (defect_ == Defect::cursor_starts_at_zero) offset = Offset(0);
    }
  }

  const Defect defect_;
  mutable metastore::ViewPtr original_, edited_;
};

class DefectiveCopies final : public PassingTarget {
 public:
  DefectiveCopies(Defect defect, dispatch::CommitTarget& inner)
      : PassingTarget(inner), defect_(defect) {}

  Task<Result<CommitOutcome>> commit(TopicPartition partition, CommitBatch batch) override {
    auto& records = batch.records;
    if (defect_ == Defect::copy_left_out && records.size() > 1) records.pop_back();
    if (defect_ == Defect::copies_diverted) partition.partition = PartitionId(0);
    for (std::size_t i = 0; defect_ == Defect::copies_reversed && i < records.size() / 2; ++i) {
      std::swap(records[i].message, records[records.size() - 1 - i].message);
    }
    return inner_.commit(std::move(partition), std::move(batch));
  }

 private:
  const Defect defect_;
};

class DefectiveDeadLetters final : public PassingTarget {
 public:
  DefectiveDeadLetters(Defect defect, dispatch::CommitTarget& inner)
      : PassingTarget(inner), defect_(defect) {}

  Task<Result<CommitOutcome>> commit(TopicPartition partition, CommitBatch batch) override {
    if (defect_ == Defect::dead_letter_left_out && batch.records.size() > 1) {
      batch.records.pop_back();
    }
    if (defect_ == Defect::dead_letter_key_lost) {
      Message message = *batch.records.back().message;
      message.key.clear();
      batch.records.back().message = std::make_shared<const Message>(std::move(message));
    }
    auto outcome = co_await inner_.commit(std::move(partition), std::move(batch));
    if (!outcome && defect_ == Defect::dead_letter_acked_unsent) co_return CommitOutcome{};
    co_return outcome;
  }

 private:
  const Defect defect_;
};

}  // namespace

std::unique_ptr<dispatch::CommitTarget> plant_in_dead_letters(Defect defect,
                                                              dispatch::CommitTarget& inner) {
  if (defect == Defect::none) return nullptr;
  return std::make_unique<DefectiveDeadLetters>(defect, inner);
}

fanout::Hooks fanout_hooks(Defect defect) {
  fanout::Hooks hooks;
  if (defect == Defect::delay_cut_short || defect == Defect::cursor_starts_late ||
      defect == Defect::cursor_starts_at_zero) {
    hooks.metastore = [defect](metastore::Proposer& inner) {
      return std::make_unique<DefectiveLinks>(defect, inner);
    };
  }
  if (defect == Defect::copy_left_out || defect == Defect::copies_reversed ||
      defect == Defect::copies_diverted) {
    hooks.target = [defect](dispatch::CommitTarget& inner) {
      return std::make_unique<DefectiveCopies>(defect, inner);
    };
  }
  return hooks;
}

}  // namespace narad::simtest
