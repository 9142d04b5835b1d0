#pragma once
// Routes requests to the node that owns a partition. It implements Interface for the HTTP
// handlers and dispatch::CommitTarget for the dispatcher. It looks up the owner in the applied
// metastore state, then calls LocalBroker or RemoteOwners. Owned by the node; runs on its event
// loop. It has no durable state.
#include <functional>
#include <memory>
#include <set>
#include <string>

#include <span>
#include "internal/cluster/membership/read_index_batcher.h"
#include "internal/cluster/metastore/metastore.h"
#include "internal/messages/broker/answer_sizes.h"
#include "internal/messages/broker/attempt_outages.h"
#include "internal/messages/broker/consume_core.h"
#include "internal/messages/broker/drain.h"
#include "internal/messages/broker/failover_watch.h"
#include "internal/messages/broker/lessors.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/broker/long_poll_notifier.h"
#include "internal/messages/broker/owner_turns.h"
#include "internal/messages/broker/owner_watch.h"
#include "internal/messages/broker/possible_duplicates.h"
#include "internal/messages/broker/remote_owners.h"
#include "internal/messages/broker/revoker.h"
#include "internal/messages/broker/space_gauge.h"
#include "internal/messages/dispatch/target.h"
#include "internal/messages/ingress/ingress.h"
#include "internal/messages/interface/broker.h"
#include "internal/storage/partitions/partitions.h"
#include "pkg/async/task_group.h"
#include "pkg/async/timeout.h"

namespace narad::broker {

using ConsumeObserver = std::function<void(const std::string& topic, ConsumeEnd end, Nanos took)>;

class Broker final : public Interface, public dispatch::CommitTarget {
 public:
  // All of these must outlive the broker. `remote` and `notifier` are null on a node without peers.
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
    // Returns why this node must not accept messages, such as a lost data directory; empty if it
    // may.
    std::function<std::string()> unfit = {};
    // Returns why the cluster serves without this node; empty if it does not.
    std::function<std::string()> excluded = {};
    // Asks the owners of a parent where a new child begins.
    metastore::RangeReader read_ranges = {};
    // See fanout::check_delayed_copies(). May be empty.
    std::function<Task<Result<void>>(metastore::TopicRowPtr, Topic child)> check_copies = {};
    // Makes the cluster ready for a tiered topic, or says why it cannot have one. May be empty.
    std::function<Task<Result<void>>()> prepare_tiering = {};
    PossibleDuplicates::Observer on_duplicates = {};
    // Called when a message of the topic has been refused. It succeeds if it has freed space on
    // a full disk. Otherwise it returns the refusal, with advice if it has any. May be empty.
    std::function<Task<Result<void>>(std::string topic, Error refusal)> make_room = {};
  };
  Broker(Env& env, std::string node_id, Parts parts, std::function<Readiness()> readiness);

  // ---- Interface
  metastore::ViewPtr view() const override;
  Task<Result<void>> catch_up() override;
  Task<Result<Topic>> create_topic(metastore::TopicSpec spec) override;
  Task<Result<Topic>> alter_topic(std::string name, metastore::TopicPatch patch) override;
  Task<Result<void>> delete_topic(std::string name) override;
  Task<Result<void>> put_schema(metastore::PutSchema version) override;
  Task<Result<Topic>> create_child(metastore::ChildSpec spec) override;
  Task<Result<Topic>> attach_child(std::string child, Incarnation incarnation,
                                   metastore::LinkSpec link) override;
  Task<Result<void>> detach_child(std::string parent, std::string child) override;
  Task<Result<std::vector<PartitionStat>>> partition_stats(
      std::string topic, std::optional<PartitionId> partition) override;
  Task<Result<std::vector<PartitionStat>>> partial_partition_stats(
      std::string topic, std::optional<PartitionId> partition) override;
  Task<Result<void>> produce(MessagePtr message) override;
  Task<Result<void>> produce_batch(std::vector<MessagePtr> messages) override;
  Task<Result<std::vector<Placement>>> send(std::vector<MessagePtr> messages) override;
  Task<Result<std::vector<LeasedMessage>>> consume(ConsumeRequest request) override;
  Task<Result<std::optional<StoredRecord>>> replay(ReplayRequest request) override;
  Task<Result<void>> settle(std::string topic, Incarnation incarnation, ReceiptHandle handle,
                            Settlement how) override;
  Task<std::vector<Result<void>>> settle_batch(std::string topic, Incarnation incarnation,
                                               std::vector<ReceiptHandle> handles,
                                               Settlement how) override;
  Task<void> revoke(std::string topic, Incarnation incarnation,
                    std::vector<ReceiptHandle> handles) override;
  Readiness readiness() const override;

  // Ends all current and future long polls at once. Called when the node is stopping.
  void end_waits();
  // Call after the last request. Idempotent.
  Task<void> stop();

  // ---- dispatch::CommitTarget
  dispatch::Route route(const TopicPartition& partition, Incarnation incarnation) const override;
  Task<Result<CommitOutcome>> commit(TopicPartition partition, CommitBatch batch) override;
  Task<Result<bool>> confirm_gone(std::string topic, Incarnation incarnation) override;
  Event& routing_changed() override;

 private:
  using Messages = std::vector<LeasedMessage>;
  // Checks the delayed messages that a new link would copy. `new_child` is unset if the child
  // exists. Leaves every other refusal to the metastore.
  Task<Result<void>> check_copies(std::string child, std::optional<Topic> new_child,
                                  metastore::LinkSpec link);
  // Returns the row of that incarnation of the topic, or not_found.
  Result<metastore::TopicRowPtr> row(const std::string& topic, Incarnation incarnation) const;
  // Returns the id of the partition's owner, which may be this node. Errors: not_found (no such
  // partition), not_owner (it has no owner, or this node has no peers), owner_down (the owner is
  // dead).
  Result<std::string> owner_of(const metastore::TopicRow& row, PartitionId partition) const;
  bool is_alive(const std::string& node) const;
  // Fails with unavailable if this node must not accept messages.
  Result<Drain::Admitted> admit();
  // Returns the other live nodes that own partitions of the topic.
  std::vector<std::string> owners_elsewhere(const metastore::TopicRow& row) const;

  // These are in broker_send.cpp. They commit the messages at `indices`, which have one partition.
  Task<Result<void>> send_to_partition(const std::vector<MessagePtr>& messages,
                                       std::span<const std::size_t> indices,
                                       std::vector<Placement>& places);
  Task<Result<CommitOutcome>> commit_patiently(TopicPartition partition, CommitBatch batch);

  // A result, and whether it only means that the node that was asked is not the owner. Nodes learn
  // of a new owner at different times, so such a request is retried for a while.
  template <class T>
  struct Routed {
    Result<T> result;
    bool elsewhere = false;
  };
  template <class T>
  static Routed<T> routed(const metastore::TopicRow& row, Result<T> result) {
    const bool elsewhere = !result && may_be_elsewhere(row, result.error());
    return {std::move(result), elsewhere};
  }
  static bool may_be_elsewhere(const metastore::TopicRow& row, const Error& error);
  // Waits briefly before the next attempt. Returns false if the deadline has passed.
  Task<bool> wait_to_retry(Deadline retry_deadline);
  Deadline retry_deadline() const;

  // These are in broker_consume.cpp.

  // The number of partitions that one poll of an unpinned consume could not read, and one reason.
  struct Unavailable {
    std::uint32_t partitions = 0;
    std::optional<Error> first;
    std::optional<Error> store;  // set if the object store is a cause
    // Counts an owner's error, unless it only means that partitions have changed their owner.
    void add(std::uint32_t count, const Error& error);
  };
  // Only the `first` poll of a request takes turns. A later one follows a wake-up.
  Task<Result<Messages>> poll(const ConsumeRequest& request, delivery::Waiters::Ticket& ticket,
                              Unavailable& unavailable, bool first);
  Task<Result<Messages>> poll_any(const ConsumeRequest& request, delivery::Waiters::Ticket& ticket,
                                  Unavailable& unavailable);
  // Returns the leases that the request's attempt holds. Sets `complete` if every owner has
  // responded.
  Task<Messages> repeat_attempt(ConsumeRequest request, bool& complete);
  Task<Result<Messages>> poll_here(const ConsumeRequest& request, std::uint32_t* failed);
  Task<Result<Messages>> ask_owner(std::string owner, const ConsumeRequest& request,
                                   std::uint32_t* failed);
  // Makes one call to another node, and revokes its leases unless it returns them.
  Task<Result<Messages>> call_owner(const std::string& owner, const ConsumeRequest& request,
                                    std::uint32_t* failed, wire::OwnerState* state);
  // The same, with a repeat if need be. The pointers are as for RemoteOwners::consume().
  Task<Result<Messages>> consume_at(std::string owner, const ConsumeRequest& request,
                                    std::uint32_t* failed = nullptr,
                                    wire::OwnerState* state = nullptr);
  OwnerTurns& turns_of(const ConsumeRequest& request) {
    return turns_.of(*view(), request.incarnation);
  }
  // These are in broker_turns.cpp.
  struct BriefCall;
  // Returns the request for what `found` has room for, without its outputs.
  static std::optional<ConsumeRequest> rest_of(const ConsumeRequest& request,
                                               const Messages& found);
  // Fails if other nodes have taken over this one's partitions, which it may not know yet.
  Result<void> check_in_service(const std::string& topic, std::string_view verb) const;
  bool answers_soon(const std::string& owner) const;
  Task<Messages> poll_in_turn(const ConsumeRequest& request);
  // Takes their place in a fair topic. Returns false if no owner has tenants, and leases nothing.
  Task<bool> poll_by_rank(const ConsumeRequest& request, metastore::TopicRowPtr topic,
                          delivery::Waiters::Ticket& ticket, bool first, Messages& found);
  Task<void> probe_owners(const ConsumeRequest& request, std::vector<std::string> owners);
  Task<void> fill_up(const ConsumeRequest& request, Messages& found, bool from_here);
  // Returns no messages if the owner fails or takes longer than `wait` allows.
  Task<Messages> ask_briefly(std::string owner, ConsumeRequest request, OwnerTurns::Wait wait);
  // Lets the abandoned calls to the owner revoke their messages, which a poll would otherwise
  // miss.
  Task<void> await_overdue(const std::string& owner, Nanos limit);
  Task<void> run_call(std::string owner, ConsumeRequest request, std::shared_ptr<BriefCall> call);

  ConsumeCore::EmptyPoll describe(const ConsumeRequest& request, const Result<Messages>& found,
                                  Unavailable& unavailable) const;
  // Carries out a step of a consume. Returns false if the request ends without another poll.
  Task<bool> await_messages(const ConsumeRequest& request, delivery::Waiters::Ticket& ticket,
                            ConsumeCore::Step step);
  void set_lease_ends(const ConsumeRequest& request, UnixMillis began, Messages& found) const;
  // Frees space if the WAL lacks it, and then tries again.
  Task<Result<void>> produce_again(std::vector<MessagePtr> messages, Error refusal);
  // Fails with unavailable if the first disk has no room for that many bytes, even after freeing.
  Task<Result<void>> find_room(std::string topic, std::uint64_t bytes);
  Task<Result<void>> prepare_for(std::int64_t local_retention_ms);
  // Fails with unavailable if every partition that the request may read is unavailable.
  Result<void> check_available(const ConsumeRequest& request, Unavailable& unavailable) const;
  Task<Result<Messages>> poll_pinned(const ConsumeRequest& request);
  Task<Routed<Messages>> poll_owner(const ConsumeRequest& request);
  Task<Messages> poll_remote_owners(const ConsumeRequest& request, std::string first,
                                    bool& all_answered, Unavailable& unavailable);
  Task<void> probe_owner(std::string owner);
  // What to do before waiting.
  enum class Next : std::uint8_t { wait, wait_briefly, poll_again, give_up };
  Task<Next> prepare_to_wait(const ConsumeRequest& request);
  using PartitionStats = std::vector<PartitionStat>;
  // These are in topic_stats.cpp. They return one entry for each partition, and wait for `timeout`
  // for the other nodes.
  Task<Result<PartitionStats>> gather_stats(std::string topic, std::optional<PartitionId> only,
                                            Nanos timeout);
  Task<Result<PartitionStats>> stats_at(std::string owner, wire::StatsCall call, Nanos timeout);
  Task<Routed<std::optional<StoredRecord>>> replay_at_owner(ReplayRequest request);
  // One outcome per handle.
  Task<std::vector<Routed<void>>> settle_some(std::string topic, Incarnation incarnation,
                                              std::vector<ReceiptHandle> handles, Settlement how);
  // Settles at the node that has leased the partition's messages, which is nearly always `owner`.
  Task<std::vector<Result<void>>> settle_near(std::string owner, std::string topic,
                                              Incarnation incarnation,
                                              std::vector<ReceiptHandle> handles, Settlement how);
  // Tries each handle at its lessor, if there is one, and then at `owner`.
  Task<std::vector<Result<void>>> settle_at_each(std::string owner, std::string topic,
                                                 Incarnation incarnation,
                                                 std::vector<ReceiptHandle> handles,
                                                 Settlement how);
  Task<std::vector<Result<void>>> settle_at(std::string owner, std::string topic,
                                            Incarnation incarnation,
                                            std::vector<ReceiptHandle> handles, Settlement how);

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
  std::function<Readiness()> readiness_;
  const std::function<std::string()> unfit_;
  const std::function<std::string()> excluded_;
  const metastore::RangeReader read_ranges_;
  const std::function<Task<Result<void>>(metastore::TopicRowPtr, Topic)> check_copies_;
  const std::function<Task<Result<void>>()> prepare_tiering_;
  std::function<Task<Result<void>>(std::string, Error)> make_room_;
  PossibleDuplicates::Observer on_duplicates_;
  cluster::ReadIndexBatcher barriers_;  // of catch_up()
  FailoverWatch failovers_;
  OwnerWatch owners_{env_, metastore_, remote_};
  Revoker revoker_{env_, node_id_, metastore_, local_, remote_, failovers_};
  Lessors lessors_;
  std::set<std::string> slow_owners_;  // whose next consume call gets the long deadline
  AnswerSizes answer_sizes_;
  SpaceGauge space_;
  bool waits_ended_ = false;
  PerTopic<OwnerTurns> turns_;
  PerTopic<AttemptOutages> attempt_outages_;
  std::multiset<std::string> overdue_;  // the owners of calls that ask_briefly() has given up on
  Event overdue_ended_{env_};
  // Owners that were slow to fail an unpinned consume. They are skipped until they respond again.
  std::set<std::string> unresponsive_;
  TaskGroup tasks_;
};

}  // namespace narad::broker
