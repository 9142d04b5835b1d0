#include "internal/messages/queue_admin/redriver.h"

#include <algorithm>

#include "internal/cluster/metastore/selection.h"
#include "internal/messages/broker/local_broker.h"
#include "internal/messages/dispatch/direct_commit.h"
#include "internal/messages/queue_admin/redrive_rules.h"
#include "internal/messages/schemas/schemas.h"
#include "internal/security/rates.h"
#include "pkg/base/assert.h"
#include "pkg/base/doubling.h"
#include "pkg/base/shorten.h"
#include "pkg/metrics/registry.h"
#include "pkg/reasons/reasons.h"

namespace narad::queue_admin {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kRedrivePauseMin = 50ms, kRedrivePauseMax = 2s;
// A user who is over a rate limit cannot even ask for the progress, so the debts are kept small.
constexpr std::uint64_t kRateLimitedBatchBytes = 32 << 10;
constexpr int kSettleAttemptsMax = 10;
constexpr Nanos kRedriveHold = 1h;  // longer than any step

std::string stored_text(std::string_view text) { return abridged(text, kRedriveTextBytesMax); }

// Returns the time that the redrive's rate allows for the messages that a step can move.
Nanos share_of_rate(const Redrive& redrive, const PeekPage& page) {
  NARAD_ASSERT(redrive.order.rate != 0);
  const std::int64_t ready =
      std::ranges::count(page.records, MessageState::ready, &PeekedRecord::state);
  return Nanos(1s) * std::min<std::int64_t>(ready, redrive_batch_size(redrive)) /
         static_cast<std::int64_t>(redrive.order.rate);
}

// The records that this node's steps have skipped in [from, to) of a redrive's present partition.
struct SkippedRecords {
  RaftIndex redrive{0};
  std::uint32_t partition = 0;
  Offset from{0}, to{0};
  std::set<Offset> offsets = {};

  // Starts again unless the next step continues the earlier ones.
  void follow(const Redrive& now) {
    constexpr std::size_t kSkippedMax = 100'000;
    if (now.id != redrive || now.partition != partition || now.next > to ||
        offsets.size() > kSkippedMax)
      *this = {now.id, now.partition, now.next, now.next};
  }
};

}  // namespace

struct Redriver::Schemas {
  Schemas(Env& env, metrics::Registry& registry) : cache(env), validator(env, registry, cache) {}
  schemas::SchemaCache cache;
  schemas::PayloadValidator validator;
};

// One batch of one partition.
struct Redriver::Step {
  // The messages for one partition of a target, and the handles that settle their originals.
  struct Part {
    CommitBatch commit;
    std::vector<ReceiptHandle> handles;
  };

  const metastore::TopicRowPtr row;
  const Redrive& redrive;  // in `row`
  metastore::AdvanceRedrive report;
  SkippedRecords& skipped;
  Nanos& paced_until;               // the rate has been used up until then
  const std::uint32_t records_max;  // that it may move
  std::map<TopicPartition, Part> parts = {};
  std::uint64_t bytes = 0;  // of the parts
  RedriveTally staying = {};
  // Consumers of the source must not get a message while it is being moved.
  std::shared_ptr<delivery::Delivery> consumers = {};
  delivery::Revocation held = {};
  std::optional<storage::CopyGuard> guard = {};  // until the report is applied
  bool looks_ahead = false;    // reads more records than it may move, because many stay
  std::set<Offset> left = {};  // the named records that earlier steps of a redrive by ids have left
  std::optional<Offset> cut_at = {};  // the first record that was read but not examined

  // In an ordered topic, a skipped message keeps the later ones of its key with it. One that was
  // refused or not selected does not. In doubt, one that an earlier step has left counts as
  // skipped.
  bool may_pass(Offset offset) const {
    if (offset >= redrive.next || redrive.tally.skipped == 0) return true;
    if (!redrive.order.ids.empty()) return !left.contains(offset);
    return offset >= skipped.from && !skipped.offsets.contains(offset);
  }
  TopicPartition source() const { return {row->topic.name, PartitionId(redrive.partition)}; }
};

Redriver::Redriver(Env& env, std::string node_id, Uses uses)
    : env_(env),
      node_id_(std::move(node_id)),
      uses_(uses),
      schemas_(std::make_unique<Schemas>(env, uses.registry)),
      tasks_(env) {
  tasks_.spawn("redrives: watch", watch());
}

Redriver::~Redriver() = default;

Task<void> Redriver::watch() {
  metastore::Selection running([](const Topic& topic, const Assignment&) {
    return !topic.redrives.empty() && topic.redrives.back().running();
  });
  for (std::pair<RaftIndex, RaftIndex> seen;; co_await uses_.metastore.changed().wait()) {
    const metastore::ViewPtr view = uses_.metastore.view();
    const std::pair versions(view->versions.topics, view->versions.assignments);
    if (std::exchange(seen, versions) == versions) continue;
    running.for_each(*view, [this](const metastore::TopicRow& row, PartitionId, const Assignment&) {
      if (redrive_due_on(row, node_id_) && working_.insert(row.topic.incarnation).second) {
        tasks_.spawn("redrive", work(row.topic.name, row.topic.incarnation));
      }
    });
  }
}

Task<void> Redriver::work(std::string topic, Incarnation incarnation) {
  bool some_stayed = false;
  // The free bytes in that error keep changing, and each report takes more of the disk.
  bool has_reported_no_room = false;
  SkippedRecords skipped;
  Nanos paced_until = env_.clock.mono();
  // The batch is smaller while the target's disks are nearly full.
  Doubling<std::uint32_t> batch{.max = kRedriveBatchMax, .last = kRedriveBatchMax};
  for (Doubling<Nanos> pause{.first = 2 * kRedrivePauseMin, .max = kRedrivePauseMax};;) {
    const metastore::TopicRowPtr row = uses_.metastore.view()->topics.get(topic);
    const bool same_topic = row && row->topic.incarnation == incarnation;
    const Redrive* redrive = same_topic ? redrive_due_on(*row, node_id_) : nullptr;
    if (redrive == nullptr) break;
    // Without a leader, this node would not learn of a cancel or of a deleted target.
    if (!uses_.metastore.caught_up()) {
      co_await uses_.metastore.changed().wait();
      continue;
    }
    skipped.follow(*redrive);
    Step step{
        row,     *redrive,    {topic, incarnation, redrive->id, redrive->steps, redrive->next},
        skipped, paced_until, std::min(batch.last, redrive_batch_size(*redrive))};
    step.looks_ahead = some_stayed;
    const Result<void> taken = co_await take_step(step);
    if (step.consumers) std::exchange(step.consumers, nullptr)->revoke(step.held);
    some_stayed = step.report.tally.refused + step.report.tally.skipped > 0;
    skipped.to = std::max(skipped.to, step.report.next);
    const std::uint64_t moved = step.report.tally.moved;
    const auto held = static_cast<std::uint32_t>(step.held.leases.size());
    NARAD_ASSERT(moved <= held && moved <= step.records_max, "a step moves only what it holds");
    const bool lacks_room = !taken && taken.error().has(reasons::kNoRoom);
    const bool shrinks = lacks_room && step.records_max > 1;
    if (taken) batch.next();
    if (shrinks) batch.last = std::max(std::min(held, step.records_max) / 2, 1U);
    if (!taken && !shrinks) step.report.problem = stored_text(taken.error().text());
    // The report of a departing owner would take the step number from that of its successor.
    const bool has_new_problem = !taken && !shrinks && taken.error().code() != Errc::not_owner &&
                                 step.report.problem != redrive->problem &&
                                 !(lacks_room && has_reported_no_room);
    if (taken || moved > 0 || step.report.failed || has_new_problem) {
      has_reported_no_room = lacks_room && !shrinks;
      co_await report(std::move(step.report));
    }
    step.guard.reset();
    if (shrinks) continue;
    if (taken) pause.reset();
    if (!taken) co_await sleep_for(env_, pause.next());
  }
  NARAD_ASSERT(working_.contains(incarnation), "a topic has one worker");
  working_.erase(incarnation);
}

Task<Result<void>> Redriver::take_step(Step& step) {
  NARAD_ASSERT(step.records_max > 0 && step.records_max <= kRedriveBatchMax);
  const Redrive& redrive = step.redrive;
  const Topic& from = step.row->topic;
  if (auto may = check_redrive(*uses_.metastore.view(), from, redrive.order); !may) {
    step.report.failed = true;
    co_return may;
  }

  const bool rate_limited = uses_.rates && uses_.rates->limited() && !redrive.order.user.empty();
  PeekRange range{redrive.next, step.looks_ahead ? kRedriveBatchMax : step.records_max};
  range.filter = redrive.order.filter;
  if (rate_limited) {
    co_await wait_for_rate_limits(step);
    range.bytes_max = kRateLimitedBatchBytes;
  }
  const Offset end = redrive.order.ends[redrive.partition];
  IdSearch search{{}, range.from, end, range.records_max, range.bytes_max, true};
  for (const std::string& id : redrive.order.ids)
    search.ids.push_back(parse_message_id(id).value_or(MessageId()));
  auto reading = search.ids.empty()
                     ? uses_.local.peek(step.source(), from.incarnation, range, true)
                     : uses_.local.search({step.source(), from.incarnation, search}, true);
  NARAD_CO_TRY(PeekPage page, co_await std::move(reading));
  std::erase_if(page.records, [end](const PeekedRecord& r) { return r.record.offset >= end; });
  if (redrive.order.rate != 0) {
    // The step waits before it moves anything, because its report may pass the turn to another
    // node.
    const Nanos now = env_.clock.mono();
    step.paced_until = std::max(now, step.paced_until + share_of_rate(redrive, page));
    co_await sleep_for(env_, step.paced_until - now);
    const metastore::TopicRowPtr row = uses_.metastore.view()->topics.get(from.name);
    const Redrive* due = row ? redrive_due_on(*row, node_id_) : nullptr;
    if (due == nullptr || due->id != redrive.id || due->steps != redrive.steps)
      co_return storage::changing_owner();
  }
  if (!page.records.empty()) {
    NARAD_CO_TRY(step.guard, co_await uses_.local.begin_copy(step.source(), from.incarnation));
  }
  step.consumers = uses_.local.delivery_of(step.source(), from.incarnation);
  if (from.ordering.ordered && step.consumers && !page.records.empty()) {
    NARAD_CO_TRY(co_await read_order(step, std::move(search), page.records.back().record.offset));
  }
  NARAD_CO_TRY(co_await sort_out(step, std::move(page.records)));
  if (rate_limited) uses_.rates->charge(redrive.order.user, step.bytes, env_.clock.mono());

  Result<void> outcome = ok();
  for (const auto& [to, part] : step.parts) {
    if (auto done = co_await commit_and_settle(step, to); !done) outcome = std::move(done);
  }
  if (step.report.tally.moved > 0) {
    // If this fails, a crash brings the messages back, and the next redrive sends duplicates.
    const auto stored = co_await uses_.local.store_acks(step.source(), from.incarnation);
    if (outcome) outcome = stored;
  }
  NARAD_CO_TRY(outcome);
  step.staying.moved = step.report.tally.moved;
  step.report.tally = std::move(step.staying);
  step.report.next = step.cut_at.value_or(page.next.value_or(end));
  co_return ok();
}

Task<void> Redriver::wait_for_rate_limits(const Step& step) {
  const std::string& user = step.redrive.order.user;

  // Waiting twice as long leaves the user's own requests a chance.
  while (const auto wait = uses_.rates->admit(user, env_.clock.mono())) {
    co_await sleep_for(env_, 2 * *wait);
  }
}

// The named records are searched again, because the earlier steps may have run at another owner.
Task<Result<void>> Redriver::read_order(Step& step, IdSearch search, Offset last) {
  for (bool done = false; !done;) {
    NARAD_CO_TRY(done, co_await step.consumers->read_keys(last.next(), delivery::KeyReader::redrive,
                                                          Deadline::after(env_, 1s)));
    if (!done) co_await sleep_for(env_, kRedrivePauseMin);
  }
  if (search.ids.empty() || step.redrive.tally.skipped == 0) co_return ok();
  wire::SearchCall earlier{
      step.source(), step.row->topic.incarnation, {std::move(search.ids), Offset(0), search.from}};
  for (;;) {
    NARAD_CO_TRY(const PeekPage page, co_await uses_.local.search(earlier, true));
    for (const PeekedRecord& found : page.records) step.left.insert(found.record.offset);
    if (!page.next) co_return ok();
    earlier.search.from = *page.next;
  }
}

// Puts each record into a part, or counts it as staying.
Task<Result<void>> Redriver::sort_out(Step& step, std::vector<PeekedRecord> records) {
  const metastore::ViewPtr view = uses_.metastore.view();
  NARAD_CO_TRY(check_redrive(*view, step.row->topic, step.redrive.order));
  const PartitionId partition = step.source().partition;
  std::uint32_t room = step.records_max;
  std::set<std::string> skipped_keys;
  const delivery::MayPass may_pass = [&step](Offset offset) { return step.may_pass(offset); };
  for (PeekedRecord& peeked : records) {
    if (room == 0) {
      step.cut_at = peeked.record.offset;
      break;
    }
    if (!step.consumers ||
        step.consumers != uses_.local.delivery_of(step.source(), step.row->topic.incarnation))
      co_return storage::changing_owner();
    const std::string& key = peeked.record.key;
    const auto lease = peeked.state == MessageState::ready && !skipped_keys.contains(key)
                           ? step.consumers->hold(peeked.record, kRedriveHold, may_pass)
                           : std::nullopt;
    if (!lease) {
      if (step.row->topic.ordering.ordered && !key.empty()) {
        skipped_keys.insert(key);
        step.skipped.offsets.insert(peeked.record.offset);
      }
      ++step.staying.skipped;
      continue;
    }
    step.held.leases.push_back(*lease);
    const ReceiptHandle handle{partition, peeked.record.offset,
                               handle_nonce(peeked.record, lease->nonce.value())};
    auto made = redriven_message(*view, step.row->topic, partition, step.redrive.order,
                                 std::move(peeked.record));
    const MessagePtr message =
        made ? std::make_shared<const Message>(std::move(made.value())) : nullptr;
    Result<void> accepted = made ? ok() : Result<void>(made.error());
    if (message) accepted = co_await check_schema(view->topics.get(message->topic), message);
    if (!accepted) {
      if (step.staying.refused++ >= kRedriveRefusalsKeptMax) continue;
      step.staying.refusals.push_back(stored_text(
          cat("partition ", partition, ", offset ", handle.offset, ": ", accepted.error().text())));
      continue;
    }
    Step::Part& part = step.parts[{message->topic, message->partition}];
    --room;
    part.handles.push_back(handle);
    part.commit.incarnation = message->incarnation;
    part.commit.step = CommitStep::redrive;
    // The sequence only has to ascend: the owner ignores it for origin 0.
    part.commit.records.push_back({Sequence(part.handles.size()), message});
    step.bytes += message->bytes();
  }
  co_return ok();
}

Task<Result<void>> Redriver::check_schema(metastore::TopicRowPtr topic, MessagePtr message) {
  if (topic->schema() == nullptr) co_return ok();
  std::vector<std::string_view> payloads{message->payload};
  NARAD_CO_TRY(const auto invalid,
               co_await schemas_->validator.validate(topic, std::move(payloads), message));
  if (invalid) co_return invalid->error.with_context(topic->topic.name);
  co_return ok();
}

Task<Result<void>> Redriver::commit_and_settle(Step& step, TopicPartition to) {
  Step::Part& part = step.parts.at(to);
  NARAD_ASSERT(step.guard.has_value(), "a hand-over must wait for this copy");
  NARAD_ASSERT(part.commit.records.size() == part.handles.size(), "each ack needs its copy");
  NARAD_CO_TRY(co_await dispatch::commit_directly(env_, uses_.target, to, std::move(part.commit)));

  // Proof for the ack, after which nobody gets these messages from the dead-letter topic: their
  // target has committed them. A late ack also works at the partition's next owner.
  const Topic& from = step.row->topic;
  Settlement ack;
  ack.late = true;
  for (int attempt = 1;; ++attempt) {
    const auto results =
        co_await uses_.broker.settle_batch(from.name, from.incarnation, part.handles, ack);
    NARAD_ASSERT(results.size() == part.handles.size());
    const auto failed = std::ranges::find_if(
        results, [](const Result<void>& r) { return !r && r.error().code() != Errc::gone; });
    if (failed == results.end()) break;
    if (attempt == kSettleAttemptsMax)
      co_return failed->error().with_context("settling the moved messages");
    co_await sleep_for(env_, attempt * kRedrivePauseMin);
  }
  step.report.tally.moved += part.handles.size();
  uses_.registry.counter("narad_redriven_messages_total", {from.name})
      .add(static_cast<double>(part.handles.size()));
  co_return ok();
}

// Repeats the report until it is applied or refused. Its step number makes that harmless.
Task<void> Redriver::report(metastore::AdvanceRedrive command) {
  for (Doubling<Nanos> pause{.first = kRedrivePauseMin, .max = kRedrivePauseMax};;) {
    metastore::Command entry = command;
    if (co_await uses_.metastore.propose(std::move(entry))) co_return;
    co_await sleep_for(env_, pause.next());
  }
}

}  // namespace narad::queue_admin
