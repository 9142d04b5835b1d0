#pragma once
// Service implements messages::Queues by calling the owners of a topic's partitions. Owned by the
// node; runs on its loop. It stores nothing itself.
#include <functional>
#include <string>

#include "internal/cluster/metastore/children.h"
#include "internal/cluster/metastore/metastore.h"
#include "internal/core/model/queues/child_lag.h"
#include "internal/messages/interface/queues.h"
#include "internal/messages/queue_admin/delay_limit.h"
#include "internal/messages/queue_admin/owners.h"
#include "internal/messages/queue_admin/wal_wait.h"
#include "pkg/async/timeout.h"

namespace narad::broker {
class LocalBroker;
class RemoteOwners;
}  // namespace narad::broker

namespace narad::queue_admin {

class Service final : public messages::Queues {
 public:
  // All of these must outlive the service. `remote` is null on a node without peers.
  struct Uses {
    metastore::Proposer& metastore;
    broker::Interface& broker;
    broker::LocalBroker& local;
    broker::RemoteOwners* remote;
    WalWait& wal;
    metastore::RangeReader read_ranges;
    std::function<Task<std::vector<ChildLag>>(metastore::ViewPtr, std::string parent)> lags;
    // Returns the node's time, unless it may differ from that of the other members.
    std::function<std::optional<UnixMillis>()> confirmed_time;
    Owners::WhyReplaced why_replaced;
  };
  Service(Env& env, std::string node_id, Uses uses, std::uint64_t delayed_max);

  Task<Result<messages::PeekedMessages>> peek(metastore::TopicRowPtr topic,
                                              messages::PeekRequest request) override;
  Task<Result<messages::PurgeReport>> purge(metastore::TopicRowPtr topic,
                                            messages::PurgeRequest request) override;
  Task<Result<messages::PurgeReport>> discard(metastore::TopicRowPtr topic,
                                              messages::DiscardRequest request) override;
  Task<Result<Redrive>> start_redrive(metastore::TopicRowPtr topic,
                                      messages::RedriveRequest request) override;
  Task<Result<messages::RedrivePreview>> preview_redrive(metastore::TopicRowPtr topic,
                                                         messages::RedriveRequest request) override;
  Task<Result<Redrive>> cancel_redrive(metastore::TopicRowPtr topic, RaftIndex id) override;
  Task<Result<messages::PlacedRecord>> find(metastore::TopicRowPtr topic,
                                            messages::MessageName name) override;
  Task<Result<void>> change(metastore::TopicRowPtr topic, messages::MessageName name,
                            std::optional<std::chrono::milliseconds> delay, bool force) override;
  Task<std::chrono::milliseconds> retention_needed(metastore::TopicRowPtr topic) override;
  Task<messages::ExpiringReport> expiring(metastore::TopicRowPtr topic,
                                          std::int64_t retention_ms) override;
  Task<messages::PurgeReport> undispatched(metastore::TopicRowPtr topic) override;
  Task<messages::TopicKeys> keys(metastore::TopicRowPtr topic, std::uint32_t most,
                                 KeyOrder order) override;
  Task<Result<TopicBackupState>> backup_positions(std::string topic) override;
  Task<Result<TopicBackupState>> backup_ends(std::string topic) override;
  Task<Result<std::string>> backup_records(TopicPartition id,
                                           BackupRecordsRequest request) override;
  Task<bool> await_own_messages(metastore::TopicRowPtr topic,
                                std::chrono::milliseconds timeout) override;
  Task<Result<void>> admit_delayed(metastore::TopicRowPtr topic, PartitionId partition) override {
    return delay_limit_.admit(std::move(topic), partition);
  }

  Task<void> stop() { return delay_limit_.stop(); }

 private:
  // This is in peek.cpp.
  Task<Result<PeekPage>> peek_partition(const Topic& topic, PartitionId partition, PeekRange range);

  Task<Result<std::uint64_t>> wait_span_of(const Topic& topic, PartitionId partition);
  Task<Result<ExpiringCount>> expiring_in(const Topic& topic, wire::ExpiringCall call);

  // These are in redrives.cpp.
  // `named` receives the messages that the request names by their ids.
  Task<Result<RedriveOrder>> order_of(const Topic& topic, messages::RedriveRequest request,
                                      CauseCounts& named);
  // These fill in the order's total, ends and partitions that are left out.
  Task<Result<void>> cover_backlog(const Topic& topic, RedriveOrder& order);
  Task<Result<void>> cover_ids(const Topic& topic, std::vector<MessageId> ids, RedriveOrder& order,
                               CauseCounts& named);

  // This is in keys.cpp.
  Task<Result<KeyList>> keys_in(const Topic& topic, wire::KeysCall call);

  // These are in by_id.cpp.
  struct Located;
  // Adds the partition's records to `out`, or the reason why it may have more.
  Task<bool> search_partition(const Topic& topic, PartitionId partition, IdSearch search,
                              Deadline until, Located& out);
  Task<Located> search_topic(const Topic& topic, std::optional<PartitionId> only, IdSearch search);
  // Also finds the messages that were accepted before the call, and are not committed yet.
  Task<Located> search_accepted(const Topic& topic, std::optional<PartitionId> only,
                                IdSearch search);
  // Fails unless it finds a message.
  Task<Result<Located>> locate(const Topic& topic, messages::MessageName name, bool only_first);
  Task<Result<std::uint64_t>> change_at_owner(wire::ChangeCall call, const Topic& topic);
  // Applies `change`, which has no offsets, to the records.
  Task<Result<void>> change_located(const Topic& topic, const Located& found, MessageChange change);
  // Makes the owners drop the copies that are still in a WAL. Returns whether the deletion is
  // stored. `margin` ends kDeletionClockMargin after the last accept that it must cover.
  Task<bool> remember_deletion(const Topic& topic, MessageId id, Deadline margin);
  // Waits until the owner has applied `index`, and has committed the batches that came before.
  Task<Result<void>> await_commits(const Topic& topic, PartitionId partition, RaftIndex index);

  // These are in backup.cpp.
  enum class BackupPart : std::uint8_t { positions, end };
  // Returns the topic after a barrier.
  Task<Result<metastore::TopicRowPtr>> current_topic(std::string name);
  Task<Result<TopicBackupState>> read_for_backup(std::string name, BackupPart part);
  // Fills in the partition's entry of `out`.
  Task<Result<void>> read_for_backup(const Topic& topic, PartitionId partition, BackupPart part,
                                     TopicBackupState& out);

  // This is in discard.cpp. It adds its count or its obstacle to `report`.
  Task<bool> discard_in(const Topic& topic, wire::DiscardCall call, messages::PurgeReport& report);

  // These are in purge.cpp.
  using ProtectionRule = Result<void> (*)(const metastore::State&, const Topic&);
  // Checks the topic as it is now. Call it after a barrier.
  Result<void> check_protection(const Topic& topic, ProtectionRule rule) const;
  Task<Result<std::uint64_t>> wait_for_wal(std::string node, wire::WalWaitCall call);
  Task<Result<wire::MirrorReport>> wait_for_mirror(std::string node, wire::MirrorQuery query);
  // Succeeds if the other members prove that each message of the topic that `absent` has confirmed
  // is dispatched.
  Task<Result<void>> vouch_for(const Topic& topic, std::string absent,
                               std::chrono::milliseconds wait);
  // What becomes of a node that does not respond. Its WAL may repeat messages even if its mirrors
  // vouch for it.
  enum class Absent : std::uint8_t { is_obstacle, mirrors_vouch };
  // Counts the messages that the WALs still hold after `wait`, and notes the nodes that hold any.
  Task<messages::PurgeReport> empty_wals(const Topic& topic, std::chrono::milliseconds wait,
                                         Absent absent, std::uint64_t* repeats = nullptr);
  // Counts the backlog of the partitions, and notes those whose owners do not report.
  Task<messages::PurgeReport> count_backlog(const Topic& topic);
  // Counts the messages that wait in the parent of a delay child. Unless it is a dry run, it drops
  // them too.
  Task<messages::PurgeReport> purge_delayed(const Topic& child, messages::PurgeRequest request);
  Task<Result<std::uint64_t>> count_delayed(const Topic& child);
  Task<Result<std::uint64_t>> purge_partition(const Topic& topic, PartitionId partition,
                                              bool forgets_ids);
  // Asks the owner in `row` for its high watermark, and then has it purge up to there.
  Task<Result<std::uint64_t>> purge_at_owner(const Assignment& row, wire::PurgeCall call,
                                             bool forgets_ids);

  Env& env_;
  const std::string node_id_;
  const Uses uses_;
  Owners owners_;
  DelayLimit delay_limit_;
};

}  // namespace narad::queue_admin
