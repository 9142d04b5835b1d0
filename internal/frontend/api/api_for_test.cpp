#include "internal/frontend/api/api_for_test.h"
#include "internal/core/model/feature_level.h"
#include "internal/core/model/messages/attributes.h"

namespace narad::api {

FakeBroker::FakeBroker() {
  set_level(kSupportedFeatureLevel);
  apply(metastore::RegisterMember{
      "n1", "127.0.0.1:7942", "127.0.0.1:7943", "boot", {"d1"}, UnixMillis(1)});
}

metastore::CommandResult FakeBroker::apply(const metastore::Command& command) {
  auto next = std::make_shared<metastore::State>(*view_);
  auto result = metastore::apply(*next, next->applied.next(), command);
  metastore::check_invariants(*next);
  view_ = next;
  return result;
}

Topic& FakeBroker::edit(const std::string& name) {
  edited_ = *view_->topics.get(name);
  return edited_.topic;
}

void FakeBroker::set_level(std::uint64_t level) {
  auto next = std::make_shared<metastore::State>(*view_);
  next->feature_level = level;
  view_ = next;
}

void FakeBroker::store_row(metastore::TopicRow row) {
  auto next = std::make_shared<metastore::State>(*view_);
  next->topics.put(std::make_shared<const metastore::TopicRow>(std::move(row)));
  view_ = next;
}

Task<Result<void>> FakeBroker::catch_up() {
  ++catch_ups;
  if (cut_off) co_return Error(Errc::unavailable, "the metastore has no leader");
  if (on_catch_up) std::exchange(on_catch_up, {})();
  co_return ok();
}

metastore::CreateTopic creation(std::string name, Incarnation incarnation, std::string owner) {
  return {{.max_in_flight_per_partition = 1,
           .max_acked_ahead_per_partition = 1,
           .owner = std::move(owner)},
          std::move(name),
          incarnation,
          1};
}

Task<Result<Topic>> FakeBroker::create_topic(metastore::TopicSpec spec) {
  calls.push_back("create " + spec.name);
  if (refuse_write) co_return *refuse_write;
  spec.incarnation = Incarnation(++lives_);
  spec.created_at_s = 1'783'615'000;
  co_return topic_of(apply(spec));
}

Task<Result<Topic>> FakeBroker::alter_topic(std::string name, metastore::TopicPatch patch) {
  calls.push_back("alter " + name);
  if (refuse_write) co_return *refuse_write;
  co_return co_await metastore::alter_topic(*proposer, std::move(name), std::move(patch));
}

Task<Result<void>> FakeBroker::delete_topic(std::string name) {
  calls.push_back("delete " + name);
  if (refuse_write) co_return *refuse_write;
  auto result = apply(metastore::DeleteTopic{name, incarnation_of(name)});
  if (!result.done()) co_return metastore::to_error(result);
  co_return ok();
}

Task<Result<void>> FakeBroker::put_schema(metastore::PutSchema version) {
  calls.push_back(cat("put_schema ", version.name, " ", version.version));
  if (before_put_schema) std::exchange(before_put_schema, {})();
  auto result = apply(version);
  if (!result.done()) co_return metastore::to_error(result);
  co_return ok();
}

Task<Result<std::vector<PartitionStat>>> FakeBroker::partition_stats(
    std::string topic, std::optional<PartitionId> partition) {
  if (refuse_stats) co_return *refuse_stats;
  std::vector<PartitionStat> out;
  const std::uint32_t count = view_->topics.find(topic)->topic.partitions;
  for (std::uint32_t p = 0; p < count; ++p) {
    if (partition && partition->value() != p) continue;
    PartitionStat s;
    s.index = PartitionId(p);
    s.segments = 1;
    s.next_offset = s.high_watermark = Offset(p * 2);
    s.size_bytes = 180;
    if (p == 0) s.oldest_segment_at_s = 1'783'615'000;
    if (p == 0) s.owner_node = "n1";
    out.push_back(s);
  }
  co_return out;
}

Task<Result<std::vector<PartitionStat>>> FakeBroker::partial_partition_stats(
    std::string topic, std::optional<PartitionId> partition) {
  if (partial_stats) co_return *partial_stats;
  co_return co_await partition_stats(std::move(topic), partition);
}

Task<Result<std::vector<metastore::OffsetRange>>> FakeBroker::empty_ranges(
    metastore::TopicRowPtr row) {
  co_return std::vector<metastore::OffsetRange>(row->topic.partitions);
}

Task<Result<Topic>> FakeBroker::create_child(metastore::ChildSpec spec) {
  return metastore::create_child(*env, *proposer, read_ranges, std::move(spec));
}

Task<Result<Topic>> FakeBroker::attach_child(std::string child, Incarnation incarnation,
                                             metastore::LinkSpec link) {
  return metastore::attach_child(*env, *proposer, read_ranges, std::move(child), incarnation,
                                 std::move(link));
}

Task<Result<void>> FakeBroker::detach_child(std::string parent, std::string child) {
  return metastore::detach_child(*proposer, std::move(parent), std::move(child));
}

Task<Result<void>> FakeBroker::produce(MessagePtr message) {
  if (refuse_produce) co_return *refuse_produce;
  produced.push_back(std::move(message));
  co_return ok();
}

Task<Result<std::vector<Placement>>> FakeBroker::send(std::vector<MessagePtr> messages) {
  if (refuse_produce) co_return *refuse_produce;
  const auto id_of = [](const MessagePtr& m) {
    return m->key + deduplication_id_of(m->attributes, m->id);
  };
  std::vector<Placement> places;
  for (const MessagePtr& message : messages) {
    const auto index = static_cast<std::size_t>(std::ranges::find(produced, id_of(message), id_of) -
                                                produced.begin());
    const bool duplicate = index < produced.size();
    if (!duplicate) produced.push_back(message);
    places.push_back({Offset(index), produced[index]->id, duplicate});
  }
  co_return places;
}

Task<Result<void>> FakeBroker::produce_batch(std::vector<MessagePtr> messages) {
  if (refuse_produce) co_return *refuse_produce;
  for (MessagePtr& m : messages) produced.push_back(std::move(m));
  co_return ok();
}

Task<Result<std::vector<LeasedMessage>>> FakeBroker::consume(ConsumeRequest request) {
  consumes.push_back(request);
  if (before_consume) co_await before_consume();
  if (refuse_consume) co_return *refuse_consume;
  *request.unavailable = unavailable_partitions;
  std::vector<LeasedMessage> out;
  while (out.size() < request.max && !queue.empty()) {
    out.push_back(std::move(queue.front()));
    queue.pop_front();
  }
  co_return out;
}

Task<Result<std::optional<StoredRecord>>> FakeBroker::replay(ReplayRequest request) {
  replays.push_back(request);
  if (refuse_replay) co_return *refuse_replay;
  const auto at = stored.find(request.offset);
  if (at == stored.end()) co_return std::optional<StoredRecord>();
  co_return std::optional<StoredRecord>(at->second);
}

Task<Result<void>> FakeBroker::settle(std::string, Incarnation, ReceiptHandle handle,
                                      Settlement how) {
  last_delay = how.delay;
  co_return settle_one(handle, how);
}

Task<std::vector<Result<void>>> FakeBroker::settle_batch(std::string, Incarnation,
                                                         std::vector<ReceiptHandle> handles,
                                                         Settlement how) {
  last_delay = how.delay;
  if (before_settle) co_await before_settle();
  std::vector<Result<void>> out;
  for (const ReceiptHandle& h : handles) out.push_back(settle_one(h, how));
  co_return out;
}

Task<Result<metastore::StartAnswer>> FakeBroker::start_move(metastore::MoveRequest request) {
  return metastore::start_move(*env, *proposer, std::move(request));
}

Task<Result<metastore::AbortAnswer>> FakeBroker::abort_move(metastore::AbortRequest request,
                                                            std::string why) {
  return metastore::abort_move(*env, *proposer, std::move(request), std::move(why));
}

Task<Result<wire::Promotion>> FakeBroker::promote_move(wire::PromoteRequest request) {
  promotion.outcome =
      request.accept_loss ? wire::PromoteOutcome::promoted : wire::PromoteOutcome::planned;
  promote_requests.push_back(std::move(request));
  co_return promotion;
}

Task<Result<metastore::RateAnswer>> FakeBroker::set_move_rate(
    std::optional<std::uint64_t> bytes_per_second) {
  return metastore::set_move_rate(*proposer, bytes_per_second);
}

Task<Result<metastore::RateAnswer>> FakeBroker::set_moves_gentle() {
  return metastore::set_moves_gentle(*proposer);
}

Task<Result<metastore::PauseAnswer>> FakeBroker::pause_moves(metastore::PauseRequest request) {
  return metastore::pause_moves(*proposer, std::move(request));
}

Task<std::optional<std::uint64_t>> FakeBroker::write_rate(TopicPartition partition, Nanos) {
  asked_for_rate.push_back(std::move(partition));
  co_return written;
}

Task<operations::ReportsByNode> FakeBroker::move_reports(std::vector<std::string> nodes, Nanos) {
  asked_for_reports = std::move(nodes);
  co_return reports;
}

Task<operations::QuarantineByNode> FakeBroker::quarantine(std::vector<std::string> nodes, Nanos) {
  asked_for_quarantine = std::move(nodes);
  co_return quarantined;
}

Task<Result<wire::CopyReport>> FakeBroker::work_on_quarantined(std::string,
                                                               wire::CopyRequest request) {
  copy_requests.push_back(std::move(request));
  co_return copy_report;
}

Task<Result<DrainVerdict>> FakeBroker::drain_verdict(std::string node, bool wal_lost) {
  calls.push_back(cat("verdict ", node, wal_lost ? " wal_lost" : ""));
  co_return verdict;
}

Task<Result<DrainOutcome>> FakeBroker::decommission(std::string node, bool wal_lost) {
  calls.push_back(cat("decommission ", node, wal_lost ? " wal_lost" : ""));
  co_return departure;
}

Task<Result<ForgottenServer>> FakeBroker::forget_server(std::string node) {
  calls.push_back(cat("forget ", node));
  co_return forgotten;
}

Task<Result<>> FakeBroker::cancel_decommission(std::string node) {
  calls.push_back(cat("cancel ", node));
  co_return cancellation;
}

Task<Result<StopVerdict>> FakeBroker::hold_for_stop(std::string node, std::uint64_t hold_ms) {
  calls.push_back(cat("hold_for_stop ", node, " ", hold_ms));
  co_return stop_verdict;
}

Task<Result<>> FakeBroker::release(std::string node) {
  calls.push_back(cat("release ", node));
  co_return cancellation;
}

Task<Result<StopVerdict>> FakeBroker::safe_to_stop(std::string node) {
  calls.push_back(cat("safe_to_stop ", node));
  co_return stop_verdict;
}

Task<Result<>> FakeBroker::raise_feature_level(metastore::RaiseFeatureLevel raise) {
  calls.push_back(cat("raise to ", raise.level));
  co_return ok();
}

Task<Result<std::vector<PartitionReset>>> FakeBroker::reset_partitions(ResetRequest request) {
  calls.push_back(cat("reset ", request.partition ? to_string(*request.partition) : request.owner,
                      " to ", request.to, " by ", request.user, request.dry_run ? " dry" : "",
                      request.from_store ? " from store" : "",
                      request.gives_up_store ? " without store" : ""));
  co_return resets;
}

Task<Result<RebalanceOutcome>> FakeBroker::rebalance(bool dry_run) {
  calls.push_back(dry_run ? "rebalance dry" : "rebalance");
  co_return pass;
}

Task<Result<Explanation>> FakeBroker::explain(TopicPartition partition) {
  calls.push_back(cat("explain ", to_string(partition)));
  co_return explanation;
}

Result<Topic> FakeBroker::topic_of(const metastore::CommandResult& result) {
  if (!result.done()) return metastore::to_error(result);
  return std::get<Topic>(result.row);
}

Incarnation FakeBroker::incarnation_of(const std::string& name) const {
  const metastore::TopicRow* row = view_->topics.find(name);
  return row != nullptr ? row->topic.incarnation : Incarnation(0);
}

Result<void> FakeBroker::settle_one(ReceiptHandle handle, const Settlement& how) {
  settled.emplace_back(handle, how.mode);
  settled_late = how.late;
  const auto refusal = refuse_settle.find(to_string(handle));
  if (refusal != refuse_settle.end()) return refusal->second;
  return ok();
}

Task<Result<metastore::CommandResult>> FakeProposer::propose(metastore::Command command) {
  broker_.calls.push_back(std::string(metastore::op_name(command)));
  if (broker_.refuse_write) co_return *broker_.refuse_write;
  if (before_apply) std::exchange(before_apply, {})();
  auto result = broker_.apply(command);
  if (lose_answer) co_return *lose_answer;
  co_return result;
}

Task<Result<RaftIndex>> FakeProposer::barrier(Nanos) {
  if (before_barrier) before_barrier();
  if (refuse_barrier) co_return *refuse_barrier;
  co_return view()->applied;
}

security::Options security_off() {
  security::Options options;
  options.enabled = false;
  return options;
}

Fixture::Fixture(Options options, security::Options secured)
    : security(solo.env(), proposer, std::move(secured)) {
  metrics::declare_narad_metrics(registry);
  broker.env = &solo.env();
  broker.proposer = &proposer;
  api = std::make_unique<Api>(solo.env(), broker, broker, security, registry, options);
  api->set_plans(plan_service);
}

Fixture::~Fixture() {
  solo.run([this](Env&) { return security.stop(); });
}

http::Response Fixture::call(http::Method method, std::string target, std::string body) {
  http::Request request;
  request.method = method;
  request.target = std::move(target);
  request.body = std::move(body);
  request.peer = std::make_shared<const Endpoint>(Endpoint{"127.0.0.1", 4242});
  for (const auto& [name, value] : headers) request.headers.add(name, value);
  if (!client.empty()) request.headers.add("X-Narad-Client", client);
  request.match = api->router().match(method, request.path());
  return solo.run([&](Env&) { return api->handle(std::move(request)); });
}

http::Response Fixture::put(std::string target, std::string body) {
  return call(http::Method::put, std::move(target), std::move(body));
}

http::Response Fixture::post(std::string target, std::string body) {
  return call(http::Method::post, std::move(target), std::move(body));
}

http::Response Fixture::patch(std::string target, std::string body) {
  return call(http::Method::patch, std::move(target), std::move(body));
}

http::Response Fixture::remove(std::string target) {
  return call(http::Method::delete_, std::move(target));
}

void Fixture::topic(const std::string& name, std::string more) {
  const auto response = post("/v1/topics", cat("{\"name\":\"", name, "\"", more, "}"));
  NARAD_ASSERT(response.status == 201, response.body);
}

std::string Fixture::error(const http::Response& response) const {
  constexpr std::string_view kPrefix = "{\"error\":\"";
  NARAD_ASSERT(response.body.starts_with(kPrefix) && response.body.ends_with("\"}\n"),
               response.body);
  return response.body.substr(kPrefix.size(), response.body.size() - kPrefix.size() - 3);
}

SecuredFixture::SecuredFixture(security::Options secured) : Fixture(Options{}, std::move(secured)) {
  add("admin", {}, true);
}

void SecuredFixture::add(const std::string& name, std::vector<Grant> grants, bool root) {
  const auto result = broker.apply(metastore::CreateUser{name, kHashOfPw, std::move(grants), root,
                                                         UnixMillis(1'783'615'000'123)});
  NARAD_ASSERT(result.done(), result.text);
}

void SecuredFixture::as(const std::string& user, const std::string& password) {
  headers["Authorization"] = security::basic_header(user, password);
}

LeasedMessage leased(std::uint32_t partition, std::uint64_t offset, std::uint64_t nonce,
                     std::string key, std::string payload) {
  LeasedMessage m;
  m.record.offset = Offset(offset);
  m.record.commit_time = UnixMillis(1'783'615'560'999);
  m.record.key = std::move(key);
  m.record.payload = std::move(payload);
  m.handle = ReceiptHandle{PartitionId(partition), Offset(offset), nonce};
  return m;
}

}  // namespace narad::api
