#pragma once
// Test fixtures: a fake broker and an Api on top of it. The fake applies metadata commands with the
// real state machine, records produced messages, and returns the consume and settle results that
// the test sets.
#include <deque>
#include <map>

#include "internal/cluster/metastore/rules/apply.h"
#include "internal/core/metrics/narad_metrics.h"
#include "internal/frontend/api/api.h"
#include "internal/placement/plans/plan_service.h"
#include "internal/security/credentials.h"
#include "pkg/base/text.h"
#include "pkg/env/net.h"
#include "pkg/sim/solo.h"

namespace narad::api {

class FakeBroker final : public Broker, public operations::Admin {
 public:
  FakeBroker();

  // ---- what the test looks at and sets
  operations::ClusterInfo info;
  std::vector<MessagePtr> produced;
  std::optional<Error> refuse_produce, refuse_write, refuse_stats;
  std::vector<ConsumeRequest> consumes;
  std::optional<Error> refuse_consume;
  std::uint32_t unavailable_partitions = 0;
  std::function<Task<void>()> before_consume;  // a long poll
  std::deque<LeasedMessage> queue;             // consume takes from its front
  std::vector<ReplayRequest> replays;
  std::map<Offset, StoredRecord> stored;
  std::optional<Error> refuse_replay;
  std::vector<std::pair<ReceiptHandle, SettleMode>> settled;
  bool settled_late = false;                   // the last of them
  std::map<std::string, Error> refuse_settle;  // by handle
  std::function<Task<void>()> before_settle;   // a call to another node
  Readiness ready{true, false, {}};
  std::vector<std::string> calls;           // names of the writes, in order
  std::function<void()> before_put_schema;  // a rival that is faster
  metastore::Proposer* proposer = nullptr;  // of orders about moves
  Env* env = nullptr;
  operations::ReportsByNode reports;
  std::vector<std::string> asked_for_reports;
  std::vector<TopicPartition> asked_for_rate;
  std::optional<std::uint64_t> written;  // into every partition, a second
  operations::QuarantineByNode quarantined;
  std::vector<std::string> asked_for_quarantine;
  std::vector<wire::CopyRequest> copy_requests;
  Result<wire::CopyReport> copy_report = Error(Errc::not_found, "member not found: n9");
  // What comes of orders about members and plans.
  std::vector<DrainVerdict> waiting;
  Result<DrainVerdict> verdict = Error(Errc::not_found, "member not found: n9");
  Result<DrainOutcome> departure = Error(Errc::not_found, "member not found: n9");
  Result<> cancellation = Error(Errc::not_found, "member not found: n9");
  Result<StopVerdict> stop_verdict = Error(Errc::not_found, "member not found: n9");
  Result<RebalanceOutcome> pass = RebalanceOutcome{};
  std::vector<PartitionReset> resets;
  Result<Explanation> explanation = no_such_topic();
  std::function<void()> on_catch_up;  // what this node had not heard of
  std::size_t catch_ups = 0;
  bool cut_off = false;  // it cannot catch up

  metastore::CommandResult apply(const metastore::Command& command);
  Topic& edit(const std::string& name);
  void store_edit() { store_row(edited_); }
  void set_level(std::uint64_t level);  // it begins at kSupportedFeatureLevel
  void store_row(metastore::TopicRow row);

  // ---- Broker
  metastore::ViewPtr view() const override { return view_; }
  Task<Result<void>> catch_up() override;
  Task<Result<Topic>> create_topic(metastore::TopicSpec spec) override;
  Task<Result<Topic>> alter_topic(std::string name, metastore::TopicPatch patch) override;
  Task<Result<void>> delete_topic(std::string name) override;
  Task<Result<void>> put_schema(metastore::PutSchema version) override;
  Task<Result<std::vector<PartitionStat>>> partition_stats(
      std::string topic, std::optional<PartitionId> partition) override;
  std::optional<std::vector<PartitionStat>> partial_stats;  // not set: as partition_stats()
  Task<Result<std::vector<PartitionStat>>> partial_partition_stats(
      std::string topic, std::optional<PartitionId> partition) override;
  // Returns the range of each partition of a parent. By default they are all empty.
  metastore::RangeReader read_ranges = empty_ranges;
  static Task<Result<std::vector<metastore::OffsetRange>>> empty_ranges(metastore::TopicRowPtr row);
  Task<Result<Topic>> create_child(metastore::ChildSpec spec) override;
  Task<Result<Topic>> attach_child(std::string child, Incarnation incarnation,
                                   metastore::LinkSpec link) override;
  Task<Result<void>> detach_child(std::string parent, std::string child) override;
  Task<Result<void>> produce(MessagePtr message) override;
  Task<Result<void>> produce_batch(std::vector<MessagePtr> messages) override;
  // Its offsets are the indices of `produced`.
  Task<Result<std::vector<Placement>>> send(std::vector<MessagePtr> messages) override;
  Task<Result<std::vector<LeasedMessage>>> consume(ConsumeRequest request) override;
  Task<Result<std::optional<StoredRecord>>> replay(ReplayRequest request) override;
  Task<Result<void>> settle(std::string, Incarnation, ReceiptHandle handle,
                            Settlement how) override;
  Task<std::vector<Result<void>>> settle_batch(std::string, Incarnation,
                                               std::vector<ReceiptHandle> handles,
                                               Settlement how) override;
  std::optional<std::chrono::milliseconds> last_delay;  // of the latest settle call
  Task<Result<metastore::StartAnswer>> start_move(metastore::MoveRequest request) override;
  Task<Result<metastore::AbortAnswer>> abort_move(metastore::AbortRequest request,
                                                  std::string why) override;
  wire::Promotion promotion;  // what promote_move() returns, apart from the outcome
  std::vector<wire::PromoteRequest> promote_requests;
  Task<Result<wire::Promotion>> promote_move(wire::PromoteRequest request) override;
  Task<Result<metastore::RateAnswer>> set_move_rate(
      std::optional<std::uint64_t> bytes_per_second) override;
  Task<Result<metastore::RateAnswer>> set_moves_gentle() override;
  Task<Result<metastore::PauseAnswer>> pause_moves(metastore::PauseRequest request) override;
  Task<std::optional<std::uint64_t>> write_rate(TopicPartition partition, Nanos) override;
  Task<operations::ReportsByNode> move_reports(std::vector<std::string> nodes, Nanos) override;
  Task<operations::QuarantineByNode> quarantine(std::vector<std::string> nodes, Nanos) override;
  Task<Result<wire::CopyReport>> work_on_quarantined(std::string,
                                                     wire::CopyRequest request) override;
  Task<std::vector<DrainVerdict>> drains() override { co_return waiting; }
  Task<std::map<std::string, std::string>> lacks_of_room() override {
    co_return std::map<std::string, std::string>();
  }
  Task<Result<DrainVerdict>> drain_verdict(std::string node, bool wal_lost) override;
  Task<DrainOutlook> disk_drain_outlook(std::string, std::string) override {
    co_return DrainOutlook{};
  }
  Task<Result<DrainOutcome>> decommission(std::string node, bool wal_lost) override;
  Result<ForgottenServer> forgotten =
      Error(Errc::not_found, "the Raft configuration has no server");
  Task<Result<ForgottenServer>> forget_server(std::string node) override;
  Task<Result<>> cancel_decommission(std::string node) override;
  Task<Result<StopVerdict>> hold_for_stop(std::string node, std::uint64_t hold_ms) override;
  Task<Result<>> release(std::string node) override;
  Task<Result<StopVerdict>> safe_to_stop(std::string node) override;
  Task<Result<>> raise_feature_level(metastore::RaiseFeatureLevel raise) override;
  Task<Result<std::vector<PartitionReset>>> reset_partitions(ResetRequest request) override;
  Task<Result<RebalanceOutcome>> rebalance(bool dry_run) override;
  Task<Result<Explanation>> explain(TopicPartition partition) override;
  operations::ClusterInfo cluster_info() const override { return info; }
  Readiness readiness() const override { return ready; }

 private:
  static Result<Topic> topic_of(const metastore::CommandResult& result);
  Incarnation incarnation_of(const std::string& name) const;
  Result<void> settle_one(ReceiptHandle handle, const Settlement& how);

  metastore::ViewPtr view_ = std::make_shared<const metastore::State>();
  metastore::TopicRow edited_;
  std::uint64_t lives_ = 100;
};

// The way to the same state for users.
class FakeProposer final : public metastore::Proposer {
 public:
  FakeProposer(Env& env, FakeBroker& broker) : broker_(broker), changed_(env) {}
  std::function<void()> before_apply;  // a rival that is faster
  std::function<void()> before_barrier;
  std::optional<Error> refuse_barrier, lose_answer;  // the command is applied, and nobody hears it

  Task<Result<metastore::CommandResult>> propose(metastore::Command command) override;
  metastore::ViewPtr view() const override { return broker_.view(); }
  Event& changed() override { return changed_; }
  Task<Result<RaftIndex>> barrier(Nanos) override;
  metastore::LeaderView leader() const override { return {"n1", true, 1}; }
  bool caught_up() const override { return true; }

 private:
  FakeBroker& broker_;
  Event changed_;
};

security::Options security_off();
// Returns the command that creates a topic with one partition.
metastore::CreateTopic creation(std::string name, Incarnation incarnation, std::string owner = {});

struct Fixture {
  sim::Solo solo;
  metrics::Registry registry;
  FakeBroker broker;
  FakeProposer proposer{solo.env(), broker};
  security::Security security;
  plans::UsageByNode usage;  // what the nodes report for the layout
  static Task<plans::UsageByNode> reported(plans::UsageByNode usage) { co_return usage; }
  plans::Service plan_service{
      solo.env(),
      {proposer, [this](metastore::ChildSpec spec) { return broker.create_child(std::move(spec)); },
       [this] { return reported(usage); }, 8}};
  std::unique_ptr<Api> api;
  std::map<std::string, std::string> headers;  // of the following requests
  std::string client = "test";                 // their X-Narad-Client; empty: they have none

  explicit Fixture(Options options = {}, security::Options secured = security_off());
  ~Fixture();

  http::Response call(http::Method method, std::string target, std::string body = {});
  http::Response put(std::string target, std::string body);
  http::Response get(std::string target) { return call(http::Method::get, std::move(target)); }
  http::Response post(std::string target, std::string body = {});
  http::Response patch(std::string target, std::string body);
  http::Response remove(std::string target);
  // A topic with the defaults.
  void topic(const std::string& name, std::string more = {});
  std::string error(const http::Response& response) const;
};

// Of "pw", at the lowest cost there is.
inline const std::string kHashOfPw = "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW";

// With users, whose passwords are all "pw". Root is "admin".
struct SecuredFixture : Fixture {
  explicit SecuredFixture(security::Options secured = {});
  void add(const std::string& name, std::vector<Grant> grants, bool root = false);
  void as(const std::string& user, const std::string& password = "pw");
};

LeasedMessage leased(std::uint32_t partition, std::uint64_t offset, std::uint64_t nonce,
                     std::string key, std::string payload);

}  // namespace narad::api
