#pragma once
// The broker as clients of this node see it: what the HTTP handlers ask (api::Broker) and where the
// dispatcher hands records over (dispatch::CommitTarget). Decides by the applied state where a
// partition lives, and asks this node's own partitions or the node that owns them. Lives on the
// node's loop.
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "internal/api/broker.h"
#include "internal/broker/drain.h"
#include "internal/broker/local_broker.h"
#include "internal/broker/long_poll_notifier.h"
#include "internal/broker/remote_owners.h"
#include "internal/cluster/read_index_batcher.h"
#include "internal/dispatch/target.h"
#include "internal/ingress/ingress.h"
#include "internal/metastore/metastore.h"
#include "internal/storage/partitions.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"

namespace narad::broker {

// How a consume request ended: with messages, without any and no wait asked for, after its whole
// wait, or early because the client left or the node is stopping.
enum class ConsumeEnd : std::uint8_t { hit, no_wait, timeout, cancelled };
using ConsumeObserver = std::function<void(const std::string& topic, ConsumeEnd end, Nanos took)>;

class Broker final : public api::Broker, public dispatch::CommitTarget {
 public:
  // All of them outlive the broker. `remote` and `wakes` are null on a node without peers.
  struct Parts {
    metastore::Proposer& metastore;
    ingress::Ingress& ingress;
    storage::Partitions& partitions;
    LocalBroker& local;
    RemoteOwners* remote = nullptr;
    LongPollNotifier* notifier = nullptr;
    Drain* drain = nullptr;  // null: never refuses
    // Called with the outcome and duration of each consume request. May be empty.
    ConsumeObserver on_consume_end = {};
    // Why this node must not accept messages, such as a lost data directory; empty if it may.
    std::function<std::string()> unfit = {};
  };
  Broker(Env& env, std::string node_id, Parts parts, std::function<api::Readiness()> readiness);

  // ---- api::Broker
  metastore::ViewPtr view() const override;
  Task<Result<void>> catch_up() override;
  Task<Result<Topic>> create_topic(metastore::TopicSpec spec) override;
  Task<Result<Topic>> alter_topic(std::string name, metastore::TopicPatch patch) override;
  Task<Result<void>> delete_topic(std::string name) override;
  Task<Result<void>> put_schema(std::string name, Incarnation incarnation, std::uint32_t version,
                                std::string schema) override;
  Task<Result<std::vector<api::PartitionStat>>> partition_stats(
      std::string topic, std::optional<PartitionId> partition) override;
  Task<Result<void>> produce(MessagePtr message) override;
  Task<Result<void>> produce_batch(std::vector<MessagePtr> messages) override;
  Task<Result<std::vector<api::LeasedMessage>>> consume(api::ConsumeRequest request) override;
  Task<Result<std::optional<StoredRecord>>> replay(api::ReplayRequest request) override;
  Task<Result<void>> settle(std::string topic, Incarnation incarnation, ReceiptHandle handle,
                            SettleMode mode) override;
  Task<std::vector<Result<void>>> settle_batch(std::string topic, Incarnation incarnation,
                                               std::vector<ReceiptHandle> handles,
                                               SettleMode mode) override;
  api::Readiness readiness() const override;

  // Answers every waiting consume with what there is, now and from now on: the node is stopping.
  void end_waits();
  // After the last call. Idempotent.
  Task<void> stop();

  // ---- dispatch::CommitTarget
  dispatch::Route route(const TopicPartition& partition, Incarnation incarnation) const override;
  Task<Result<CommitOutcome>> commit(TopicPartition partition, CommitBatch batch) override;
  Task<Result<bool>> confirm_gone(std::string topic, Incarnation incarnation) override;
  Event& routing_changed() override;

 private:
  using Messages = std::vector<api::LeasedMessage>;
  // The row of that life of the topic, or not_found.
  Result<metastore::TopicRowPtr> row(const std::string& topic, Incarnation incarnation) const;
  // Who owns the partition and may be asked: this node's id, another one's; or not_owner (nobody,
  // or no way to ask), owner_down (known dead).
  Result<std::string> owner_of(const metastore::TopicRow& row, PartitionId partition) const;
  bool is_alive(const std::string& node) const;
  // unavailable if this node is to take no messages any more.
  Result<Drain::Admitted> admit();
  // The live nodes other than this one with used partitions of the topic.
  std::vector<std::string> owners_elsewhere(const metastore::TopicRow& row) const;

  // An answer, and whether it only says that whoever was asked is not the owner. The nodes see a
  // new owner one after the other, so that is asked again for a while.
  template <class T>
  struct Routed {
    Result<T> result;
    bool elsewhere = false;
  };
  // Waits a little for the next attempt; false once it has taken too long.
  Task<bool> ask_again(Deadline retry_deadline);
  Deadline retry_deadline() const;

  // The partitions that one look of an unpinned consume could not read, and one of the reasons.
  struct Unavailable {
    std::uint32_t partitions = 0;
    std::string why;
    // Counts an owner's error, unless it only means that partitions have changed their owner.
    void add(std::uint32_t count, const Error& error);
  };
  Task<Result<Messages>> poll(const api::ConsumeRequest& request, delivery::Waiters::Ticket& ticket,
                              Unavailable& unavailable);
  // unavailable if those are all the partitions that the request may read.
  Result<void> check_available(const api::ConsumeRequest& request, Unavailable& unavailable) const;
  Task<Result<Messages>> poll_pinned(const api::ConsumeRequest& request);
  Task<Routed<Messages>> poll_owner(const api::ConsumeRequest& request);
  Task<Messages> poll_remote_owners(const api::ConsumeRequest& request, std::string first,
                                    bool& all_answered, Unavailable& unavailable);
  Task<void> listen_for(std::string silent_owner);
  // What to do before waiting.
  enum class Next : std::uint8_t { wait, wait_briefly, poll_again, give_up };
  Task<Next> prepare_to_wait(const api::ConsumeRequest& request);
  using PartitionStats = std::vector<api::PartitionStat>;
  Task<Routed<PartitionStats>> gather_stats(std::string topic, std::optional<PartitionId> only);
  Task<Routed<std::optional<StoredRecord>>> replay_at_owner(api::ReplayRequest request);
  // One outcome per handle.
  Task<std::vector<Routed<void>>> settle_some(std::string topic, Incarnation incarnation,
                                              std::vector<ReceiptHandle> handles, SettleMode mode);
  Task<std::vector<Result<void>>> settle_at(std::string owner, std::string topic,
                                            Incarnation incarnation,
                                            std::vector<ReceiptHandle> handles, SettleMode mode);

  Env& env_;
  std::string node_id_;
  metastore::Proposer& metastore_;
  ingress::Ingress& ingress_;
  storage::Partitions& partitions_;
  LocalBroker& local_;
  RemoteOwners* remote_;
  LongPollNotifier* notifier_;
  Drain* drain_;
  const ConsumeObserver on_consume_end_;
  std::function<api::Readiness()> readiness_;
  const std::function<std::string()> unfit_;
  cluster::ReadIndexBatcher barriers_;  // of catch_up()
  bool waits_ended_ = false;
  Rotation rotation_;  // of the owners that an unpinned consume asks
  // Owners that have kept an unpinned consume waiting in vain: passed over until they answer again.
  std::set<std::string> silent_;
  TaskGroup tasks_;
};

}  // namespace narad::broker
