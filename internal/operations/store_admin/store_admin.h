#pragma once
// StoreAdmin implements operations::Store. Owned by the node; runs on its loop.
#include "internal/operations/interface/store.h"

namespace narad::tiering {
struct Context;
}

namespace narad::store_admin {

class StoreAdmin final : public operations::Store {
 public:
  // `context` must outlive this object.
  explicit StoreAdmin(tiering::Context& context) : context_(context) {}

  Task<Result<void>> claim() override;
  Task<Result<std::vector<operations::OffsetRange>>> give_up(TopicPartition id,
                                                             std::optional<Offset> damaged,
                                                             bool dry_run) override;
  Task<Result<operations::OffsetRange>> release_fork(TopicPartition id) override;
  Task<Result<operations::AdoptStep>> adopt_next(operations::AdoptRequest request) override;

 private:
  tiering::Context& context_;
};

}  // namespace narad::store_admin
