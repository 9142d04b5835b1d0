#pragma once
// OwnedPartition names the open partition that an Owner runs, and the ownership under which it was
// opened. The Owner holds it, and its parts only read it. Runs on the node's loop.
#include <functional>
#include <memory>
#include <utility>

#include "internal/replication/replicas/context.h"
#include "internal/storage/delivery/journal/stored_leases.h"
#include "pkg/base/assert.h"

namespace narad::replication {

class OwnedPartition {
 public:
  OwnedPartition(Context& context, const std::shared_ptr<storage::OpenPartition>& opened,
                 std::function<void()> reopen)
      : context_(context),
        opened_(opened),
        id_(opened->id),
        incarnation_(opened->incarnation),
        ownership_(opened->by_move),
        end_at_open_(opened->end_at_open),
        log_(opened->log),
        delivery_(opened->delivery),
        reopen_(std::move(reopen)) {
    NARAD_ASSERT(log_ && delivery_, "a follower has no owner");
  }

  Context& context() const { return context_; }
  // Returns null once the partition has been destroyed.
  std::shared_ptr<storage::OpenPartition> opened() const { return opened_.lock(); }
  const TopicPartition& id() const { return id_; }
  Incarnation incarnation() const { return incarnation_; }
  // Returns Assignment::owned_by_move as of the opening.
  RaftIndex ownership() const { return ownership_; }
  Offset end_at_open() const { return end_at_open_; }
  Partition& log() const { return *log_; }
  delivery::Delivery& delivery() const { return *delivery_; }
  delivery::StoredLeases& stored_leases() const { return delivery_->stored_leases(); }

  // Returns the partition's row, or an empty one once this ownership has ended.
  Row current() const {
    Row row = context_.row(id_, incarnation_);
    const bool ours =
        row && row->owner_node == context_.node_id && row->owned_by_move == ownership_;
    return ours ? row : Row{};
  }
  ReplicaState log_state() const { return state_of(*log_->view(), log_->known_committed()); }

  // Has the partition closed, which cancels the owner's tasks. Does not wait for that.
  void reopen() const { reopen_(); }
  // Returns false if the partition was closing already.
  bool begin_closing() { return !std::exchange(is_closing_, true); }
  bool is_closing() const { return is_closing_; }

 private:
  Context& context_;
  const std::weak_ptr<storage::OpenPartition> opened_;
  const TopicPartition id_;
  const Incarnation incarnation_;
  const RaftIndex ownership_;
  const Offset end_at_open_;
  const std::shared_ptr<Partition> log_;
  const std::shared_ptr<delivery::Delivery> delivery_;
  const std::function<void()> reopen_;
  bool is_closing_ = false;
};

}  // namespace narad::replication
