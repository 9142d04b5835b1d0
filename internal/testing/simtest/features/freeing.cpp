// The scenario "freeing": topics free their settled messages beside children, dead letters, a
// window, reminders, purges and an object store, through planned changes and faults.
#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "internal/core/model/messages/attributes.h"
#include "internal/node/node.h"
#include "internal/storage/tiering/format/chain.h"
#include "internal/testing/simtest/checks/freeing_oracle.h"
#include "internal/testing/simtest/faults/padding.h"
#include "internal/testing/simtest/faults/passing.h"
#include "internal/testing/simtest/world/light_world.h"
#include "pkg/objstore/sim/server.h"
#include "pkg/seglog/closed_log.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr std::chrono::milliseconds kFreeingTraffic = 70s, kFreeingWindow = 30s;
constexpr sim::NodeId kFreeingStoreId = 9;
constexpr Nanos kFreeingStep = 200ms;
// After the start of the traffic, "relay" gets a late child, and later a consumer of its backlog.
constexpr Nanos kLateChildAfter = 12s, kRelayConsumedAfter = 35s;
constexpr std::uint64_t kFreeingSegmentBytes = 8 << 10, kFreeingSizeLimit = 24 << 10;
// "jobs" has the delay child "later" and the dead-letter topic "dead". "relay" is only for "feed".
constexpr std::array<const char*, 3> kFreeingProduced{"jobs", "fifo", "relay"};
constexpr std::array<const char*, 4> kFreeingConsumed{"jobs", "fifo", "later", "feed"};
constexpr std::array<const char*, 5> kFreeingTopics{"jobs", "fifo", "later", "feed", "relay"};

std::size_t number_in(std::string_view payload) {
  return parse_number<std::size_t>(payload.substr(0, payload.find(' '))).value_or(0);
}

// Tells the oracle of each copy that a child or a dead-letter topic has committed.
class CopyWatch final : public PassingTarget {
 public:
  CopyWatch(dispatch::CommitTarget& inner, FreeingOracle& oracle, bool dead_letters)
      : PassingTarget(inner), oracle_(oracle), dead_letters_(dead_letters) {}
  Task<Result<CommitOutcome>> commit(TopicPartition to, CommitBatch batch) override {
    const std::vector<CommitRecord> records = batch.records;
    NARAD_CO_TRY(CommitOutcome outcome, co_await inner_.commit(to, std::move(batch)));
    for (const CommitRecord& record : records)
      oracle_.copied(to.topic, number_in(record.message->payload), dead_letters_);
    co_return outcome;
  }

 private:
  FreeingOracle& oracle_;
  const bool dead_letters_;
};

class FreeingWorld final : public LightWorld {
 public:
  using LightWorld::LightWorld;
  RunResult run();

 private:
  struct Reminder {
    std::size_t number = 0;
    MessageId id;
    std::optional<Nanos> committed_at = {};
  };

  void configure(node::NodeOptions& options, sim::Machine& machine) override;
  void change_settings(Config& config) override;
  Task<void> serve(LightNode& at, sim::Machine& machine) override;
  metastore::TopicSpec spec_of(const std::string& name) const;
  Task<void> create_topics(LightNode& at);
  Task<void> create_child(LightNode& at, std::string child, std::string parent);
  Task<void> send(LightNode& at, std::string topic);
  Task<void> work(LightNode& at, std::string topic);
  Task<void> change_reminder(LightNode& at);
  Task<void> purge(LightNode& at);
  Task<void> move(LightNode& at, TopicPartition id, int to);
  Task<void> list_reminders(LightNode& at);
  void apply(const sim::Fault& fault);
  void check_freeing(sim::Machine& machine, const TopicPartition& id, Offset below);
  Result<void> read_objects(LightNode& at, const std::string& topic, Offset end,
                            const seglog::RecordSink& sink);
  void check_files(sim::Machine& machine);
  std::string why_not_done();
  void run_for(Nanos length);
  LightNode* any_node();
  FreeingOracle& oracle() {
    oracle_.set_time(sim_.now());
    return oracle_;
  }
  static metastore::TopicRowPtr row_at(LightNode& at, const std::string& topic) {
    return at.node.broker().view()->topics.get(topic);
  }

  sim::Rng random_ = sim_.stream("freeing clients");
  FreeingOracle oracle_;
  const std::chrono::milliseconds kept_{plan_.option("keep_acked_ms", 0)};
  // Then only the size limit frees anything, and at any age.
  const bool limited_ = plan_.option("limited", 0) != 0;
  const bool late_child_ = plan_.option("late_child", 0) != 0;  // that is "feed"
  const bool tiered_ = plan_.option("tiered", 0) != 0;          // that is "jobs"
  // Then "jobs" has as many small reminders as large jobs.
  const bool large_jobs_ = plan_.option("large_jobs", 0) != 0;
  objstore::sim::Bucket bucket_;
  std::optional<sim::Machine> store_;
  bool created_ = false, sends_ = true;
  Nanos traffic_began_{0};
  Nanos short_of_space_until_{0};
  std::vector<Reminder> reminders_;                 // accepted, and neither deleted nor rescheduled
  std::map<std::string, Offset> freed_, uploaded_;  // by topic
  std::optional<std::map<std::size_t, Nanos>> listed_;  // the waits that list_reminders() found
};

void FreeingWorld::configure(node::NodeOptions& options, sim::Machine& machine) {
  options.log.segment_bytes = kFreeingSegmentBytes;
  options.on_freeing = std::bind_front(&FreeingWorld::check_freeing, this, std::ref(machine));
  options.fanout.target = [this](dispatch::CommitTarget& inner) {
    return std::make_unique<CopyWatch>(inner, oracle_, false);
  };
  options.wrap_dead_letter_target = [this](dispatch::CommitTarget& inner) {
    return std::make_unique<CopyWatch>(inner, oracle_, true);
  };
  options.fanout.dropped = [this](const TopicPartition&, const std::string& child, Offset from,
                                  Offset) {
    oracle().fail(cat(child, " has skipped records from ", from, " on"));
  };
}

void FreeingWorld::change_settings(Config& config) {
  if (!tiered_) return;
  const objstore::Settings settings = bucket_.settings(store_->host());
  config.tiering.store = settings.store;
  config.tiering.endpoint = settings.endpoint;
  config.tiering.access_key_id = settings.access_key_id;
  config.tiering.secret_access_key = settings.secret_access_key;
  config.timing.tiering_pulse = 1s;
}

Task<void> FreeingWorld::serve(LightNode& at, sim::Machine& machine) {
  // These nodes have no reserve, so they cannot start on a full disk.
  machine.disk().faults.capacity_bytes = sim::FsFaults().capacity_bytes;
  if (const Result<void> started = co_await at.node.start(); !started)
    co_return oracle().fail(started.error().text());
  at.started = true;
  for (; machine.id() == 0 && !created_; co_await sleep_for(at.env, 500ms)) {
    if (at.node.broker().view()->feature_level == kSupportedFeatureLevel)
      co_await create_topics(at);
  }
}

metastore::TopicSpec FreeingWorld::spec_of(const std::string& name) const {
  metastore::TopicSpec spec;
  spec.name = name;
  spec.partitions = 1;
  spec.visibility_timeout_ms = 5'000;
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 10'000;
  spec.replication_factor = static_cast<std::uint32_t>(plan_.option("factor", 1));
  if (name != "dead") spec.keep_acked = kept_ == 0s ? kKeepAckedNone : kept_.count();
  if (name != "dead" && limited_) spec.max_size_bytes = kFreeingSizeLimit;
  if (name == "jobs") spec.retries = {.max_deliveries = 2, .dead_letter_topic = "dead"};
  if (name == "jobs" && tiered_) spec.local_retention_ms = kLocalRetentionMillisMin;
  if (name == "fifo") spec.ordering = {.window_ms = kFreeingWindow.count(), .ordered = true};
  spec.fanout_only = name == "relay";
  spec.fair = name != "fifo" && plan_.option("fair", 0) != 0;
  return spec;
}

// A topic may exist from an earlier attempt.
Task<void> FreeingWorld::create_topics(LightNode& at) {
  for (const char* name : {"dead", "jobs", "fifo", "relay"}) {
    (void)co_await at.node.broker().create_topic(spec_of(name));
    if (!row_at(at, name)) co_return;
  }
  co_await create_child(at, "later", "jobs");
  if (!late_child_) co_await create_child(at, "feed", "relay");
  created_ = row_at(at, "later") && (late_child_ || row_at(at, "feed"));
}

Task<void> FreeingWorld::create_child(LightNode& at, std::string child, std::string parent) {
  const std::int64_t delay_ms = child == "later" ? plan_.option("delay_ms", 0) : 0;
  metastore::ChildSpec spec{spec_of(child),
                            {parent, row_at(at, parent)->topic.incarnation, delay_ms}};
  (void)co_await at.node.broker().create_child(std::move(spec));  // the caller looks for its row
}

// ---- clients -----------------------------------------------------------------------------------

Task<void> FreeingWorld::send(LightNode& at, std::string topic) {
  const UnixMillis now = at.node.clock().wall_millis();
  std::vector<MessagePtr> messages;
  std::vector<Reminder> sent;
  for (std::uint64_t count = 1 + random_.below(topic == "jobs" ? 6 : 2); count > 0; --count) {
    std::chrono::milliseconds delay{0};
    if (topic == "jobs" && random_.below(30) == 0) delay = random_.below(2) == 0 ? 24h : 110s;
    if (topic == "relay" && !row_at(at, "feed") && random_.below(30) == 0) delay = 110s;
    const bool mixed = large_jobs_ && topic == "jobs";
    if (mixed && delay == 0s && random_.below(2) == 0) delay = 24h;
    const std::size_t padding = !mixed ? 200 : delay == 0s ? 4'000 : 0;
    const std::size_t number = oracle().sending(topic, sim_.now() + delay);
    MessageAttributes attributes;
    if (delay > 0s) attributes.delay = {now.plus(delay.count()), delay};
    sent.push_back({number, MessageIdSource(random_.next(), number).next(now)});
    messages.push_back(std::make_shared<const Message>(Message{
        row_at(at, topic)->topic.incarnation, topic, PartitionId(0), cat('k', number % 16), now,
        cat(number, std::string(padding, ' ')), sent.back().id, encode_attributes(attributes)}));
  }
  if (topic == "fifo") {
    if (!co_await at.node.broker().send(messages)) co_return;
  } else if (!co_await at.node.broker().produce_batch(messages)) {
    co_return;
  }
  for (std::size_t i = 0; i < sent.size(); ++i) {
    oracle().accepted(sent[i].number);
    if (topic == "jobs" && !messages[i]->attributes.empty()) reminders_.push_back(sent[i]);
  }
}

// Most jobs are acked at once. Some are slow, and some always fail.
Task<void> FreeingWorld::work(LightNode& at, std::string topic) {
  api::Broker& broker = at.node.broker();
  const Incarnation incarnation = row_at(at, topic)->topic.incarnation;
  const Nanos asked = sim_.now();
  api::ConsumeRequest request{topic, incarnation, {}, 100};
  const auto got = co_await broker.consume(std::move(request));
  if (!got || got.value().empty()) co_return;
  std::vector<ReceiptHandle> acked, failed;
  std::vector<std::size_t> numbers;
  for (const api::LeasedMessage& job : got.value()) {
    const std::size_t number = number_in(job.record.payload);
    if (topic == "jobs") oracle().delivered(number, asked);
    if (carried_from(job.record.attributes)) reach_.hit("freeing: carried message delivered");
    const bool fails = topic == "jobs" && number % 50 == 0;
    (fails ? failed : acked).push_back(job.handle);
    if (!fails) numbers.push_back(number);
  }
  if (sends_ && random_.below(20) == 0) co_await sleep_for(at.env, 3s);
  if (sends_ && random_.below(50) == 0) co_return;  // the worker dies
  for (const std::size_t number : numbers) oracle().settling(topic, number);
  // A job whose settlement fails comes again.
  if (!acked.empty())
    (void)co_await broker.settle_batch(topic, incarnation, acked, SettleMode::ack);
  if (!failed.empty())
    (void)co_await broker.settle_batch(topic, incarnation, failed, SettleMode::nack);
}

Task<void> FreeingWorld::change_reminder(LightNode& at) {
  if (reminders_.empty()) co_return;
  const auto chosen =
      reminders_.begin() + static_cast<std::ptrdiff_t>(random_.below(reminders_.size()));
  // A mirror may still repeat a younger one, which is another copy.
  if (!chosen->committed_at || sim_.now() < *chosen->committed_at + 3s) co_return;
  const Reminder reminder = *chosen;
  reminders_.erase(chosen);
  std::optional<std::chrono::milliseconds> delay;
  if (random_.below(2) == 0) delay = random_.below(2) == 0 ? 100s : 48h;
  const Nanos due = sim_.now() + delay.value_or(0s);
  if (delay) oracle().rescheduling(reminder.number, due);
  if (!delay) oracle().settling("jobs", reminder.number);
  messages::MessageName name{reminder.id};
  const auto changed = co_await at.node.queues().change(row_at(at, "jobs"), name, delay);
  if (!changed && changed.error().code() == Errc::not_found && delay &&
      std::ranges::count(oracle_.unsettled("jobs"), reminder.number) > 0)
    oracle().fail(cat("reminder ", reminder.number, " was not found"));
  if (!changed) co_return;
  reach_.hit(delay ? "freeing: reminder rescheduled" : "freeing: reminder deleted");
  if (delay) oracle().rescheduled(reminder.number, due);
  if (!delay) oracle().removed(reminder.number);
}

Task<void> FreeingWorld::purge(LightNode& at) {
  std::vector<std::size_t> covered;
  for (const Reminder& reminder : std::exchange(reminders_, {})) {
    if (reminder.committed_at && sim_.now() > *reminder.committed_at + 3s)
      covered.push_back(reminder.number);
  }
  // The node may die before the response. A purge ends within seconds, and names fixed offsets.
  oracle().purging("jobs", sim_.now() + 1min);
  const auto purged = co_await at.node.queues().purge(row_at(at, "jobs"), {});
  oracle().purging("jobs", sim_.now());
  if (!purged) co_return;
  reach_.hit("freeing: purged");
  for (const std::size_t number : covered) oracle().removed(number);
}

Task<void> FreeingWorld::move(LightNode& at, TopicPartition id, int to) {
  metastore::MoveRequest request{std::move(id), cat('n', to), {}};
  (void)co_await at.node.admin().start_move(std::move(request));  // it may be there already
}

Task<void> FreeingWorld::list_reminders(LightNode& at) {
  std::map<std::size_t, Nanos> waits;
  for (messages::PeekRequest request;;) {
    const Nanos asked = sim_.now();
    const auto page = co_await at.node.queues().peek(row_at(at, "jobs"), request);
    if (!page || !page.value().unavailable.empty()) co_return;
    for (const auto& [partition, found] : page.value().messages) {
      const std::size_t number = number_in(found.record.payload);
      waits[number] = std::chrono::milliseconds(found.wait_ms);
      if (found.state == MessageState::delayed) oracle().waits(number, asked, waits[number]);
    }
    if (!page.value().next) break;
    request.from = *page.value().next;
  }
  listed_ = std::move(waits);
}

LightNode* FreeingWorld::any_node() {
  const std::uint64_t first = random_.below(machines_.size());
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    sim::Machine& machine = *machines_[(first + i) % machines_.size()];
    LightNode* at = machine.paused() ? nullptr : serving(machine);
    if (at != nullptr && row_at(*at, late_child_ ? "later" : "feed")) return at;
  }
  return nullptr;
}

// ---- planned changes and faults ----------------------------------------------------------------

void FreeingWorld::apply(const sim::Fault& fault) {
  sim::Machine& machine = *machines_[static_cast<std::size_t>(fault.node) % machines_.size()];
  const Nanos length = std::chrono::milliseconds(fault.number);
  reach_.hit(cat("fault: ", fault.kind));
  if (fault.kind == "move" || fault.kind == "purge") {
    LightNode* at = any_node();
    if (at == nullptr) return;
    const char* topic = kFreeingTopics.at(static_cast<std::size_t>(fault.number) % 8 % 5);
    at->clients.spawn(
        fault.kind == "move" ? "move" : "purge",
        fault.kind == "move" ? move(*at, {topic, PartitionId(0)}, machine.id()) : purge(*at));
  } else if (fault.kind == "clean_restart") {
    if (!std::ranges::all_of(machines_, [](const auto& m) { return serving(*m) != nullptr; }))
      return;
    auto& at = machine.component<LightNode>();
    at.started = false;
    at.tasks.spawn("stop", restart(at, machine, length, {}));
  } else if (fault.kind == "short_disk") {
    sim::FsFaults& disk = machine.disk().faults;
    disk.capacity_bytes = machine.disk().used_bytes() / 12 * 13;
    // An owner may be asked for seconds after that, also if it is slow.
    short_of_space_until_ = sim_.now() + length + 20s;
    sim_.after(length, sim::kWorld, "fault ends",
               [&disk](bool) { disk.capacity_bytes = sim::FsFaults().capacity_bytes; });
  } else {
    inject(fault.kind, machine, length);
  }
}

// ---- observing ---------------------------------------------------------------------------------

void FreeingWorld::check_freeing(sim::Machine& machine, const TopicPartition& id, Offset below) {
  auto& at = machine.component<LightNode>();
  const auto open = at.node.partitions().find_open(id);
  const RemoteLog remote = row_at(at, id.topic)->assignments.front().remote;
  const seglog::LogViewPtr view = open->log->view();
  const std::unique_ptr<sim::SimFs> disk = machine.disk().clone();
  const UnixMillis now(true_time() / 1ms);
  std::vector<FreeingOracle::Record> records;
  const auto sink = [&](Offset offset, UnixMillis time, const seglog::RecordView& record) {
    if (offset >= open->log->hwm()) return;
    records.push_back(
        {offset, number_in(record.payload), std::chrono::milliseconds(now.value() - time.value())});
    if (const auto carried = carried_from(record.attributes)) {
      records.back().carried_from = carried->offset;
      if (offset >= below) reach_.hit("freeing: message carried");
      if (offset >= below && carried->offset >= remote.start &&
          carried->offset < std::min(below, view->oldest()))
        reach_.hit("freeing: reminder freed in the store");
    }
  };
  if (const Result<void> read = read_objects(at, id.topic, view->oldest(), sink); !read)
    return oracle().fail(read.error().text());
  for (seglog::ReadRequest request{.from = view->oldest(), .position = {}, .index = {}};
       request.from < view->hwm;) {
    const auto read = seglog::read_records(*disk, open->directory, *view, request, sink);
    if (!read) return oracle().fail(read.error().text());
    request.from = read.value().next;
  }
  // Local segments may outlast the start of a tiered log.
  std::erase_if(records, [&](const auto& record) { return record.offset < remote.start; });
  const bool early = limited_ || sim_.now() < short_of_space_until_;
  FreeingOracle::Rules rules{.kept = early ? 0s : kept_, .fanout_only = id.topic == "relay"};
  if (id.topic == "fifo") rules.kept = std::max<Nanos>(rules.kept, kFreeingWindow);
  if (remote.active() && !early) rules.copies_below = remote.end;
  for (const std::string& child : row_at(at, id.topic)->topic.children) {
    rules.children[child] = row_at(at, child)->topic.attach_offset(id.partition);
    if (rules.children[child] > freed_[id.topic])
      reach_.hit("freeing: freed from before a late child");
  }
  oracle().freeing(id.topic, rules, records, below);
  freed_[id.topic] = std::max(freed_[id.topic], below);
  reach_.hit(cat("freeing: freed in ", id.topic));
  if (early && !limited_ && !records.empty() && records.front().age < kept_)
    reach_.hit("freeing: freed early for a disk");
}

// Passes on the topic's records from the start of its log up to `end`. The store must have them
// all.
Result<void> FreeingWorld::read_objects(LightNode& at, const std::string& topic, Offset end,
                                        const seglog::RecordSink& sink) {
  const Assignment row = row_at(at, topic)->assignments.front();
  if (!row.remote.active()) return ok();
  const std::string prefix = tiering::partition_prefix(at.node.broker().view()->store_id,
                                                       row.incarnation, PartitionId(0), row.remote);
  seglog::ReadRequest request{.from = row.remote.start, .position = {}, .index = {}};
  for (auto object = bucket_.objects.lower_bound(prefix);
       object != bucket_.objects.end() && object->first.starts_with(prefix); ++object) {
    const auto segment = tiering::parse_name(object->first.substr(prefix.size()));
    while (segment && segment->base <= request.from && request.from < std::min(segment->end, end)) {
      const ByteView frames = as_bytes(object->second).first(segment->segment_bytes);
      NARAD_TRY(
          const seglog::ReadOutcome read,
          seglog::read_frames(frames, segment->log, {segment->base, segment->end}, request, sink));
      request.from = read.next;
    }
  }
  if (request.from >= end) return ok();
  return Error(Errc::data_loss, cat("the store lacks offset ", request.from, " of ", topic));
}

// No replica may give up more than an owner has freed.
void FreeingWorld::check_files(sim::Machine& machine) {
  for (const std::string& path : machine.disk().all_paths()) {
    if (path.find("/.quarantine/") != std::string::npos && !path.ends_with('/') &&
        plan_.option("faults", 0) == 0)
      oracle().fail(cat(machine.host(), " has quarantined ", path));
  }
  if (machine.log().count("retention deleted records that no consumer had acked") > 0)
    oracle().fail(cat(machine.host(), " takes freed records for expired ones"));
  LightNode* at = serving(machine);
  for (const char* topic : kFreeingTopics) {
    const auto open = at ? at->node.partitions().find_replica({topic, PartitionId(0)}) : nullptr;
    if (!open) continue;
    const RemoteLog remote = row_at(*at, topic)->assignments.front().remote;
    // A follower may learn of an upload from its owner before its own metadata shows it.
    Offset& uploaded = uploaded_[topic];
    for (const auto& other : machines_) {
      LightNode* node = serving(*other);
      if (const auto row = node != nullptr ? row_at(*node, topic) : nullptr)
        uploaded = std::max(uploaded, row->assignments.front().remote.end);
    }
    if (remote.start > freed_[topic] ||
        open->log->local_oldest() > std::max(freed_[topic], uploaded))
      oracle().fail(cat(machine.host(), " lacks records of ", topic, " that no owner has freed"));
  }
}

void FreeingWorld::run_for(Nanos length) {
  for (; length > 0s && oracle_.violation().empty(); length -= kFreeingStep) {
    for (const char* topic : kFreeingProduced) {
      if (LightNode* at = sends_ ? any_node() : nullptr)
        at->clients.spawn("send", send(*at, topic));
    }
    for (const char* topic : kFreeingConsumed) {
      LightNode* at = sends_ || length % 1s == 0s ? any_node() : nullptr;
      if (at != nullptr && row_at(*at, topic)) at->clients.spawn("work", work(*at, topic));
    }
    if (LightNode* at = late_child_ && length % 1s == 0s ? any_node() : nullptr) {
      if (sim_.now() > traffic_began_ + kLateChildAfter && !row_at(*at, "feed"))
        at->clients.spawn("attach", create_child(*at, "feed", "relay"));
      if (sim_.now() > traffic_began_ + kRelayConsumedAfter)
        at->clients.spawn("work", work(*at, "relay"));
    }
    if (LightNode* at = sends_ && random_.below(12) == 0 ? any_node() : nullptr)
      at->clients.spawn("change", change_reminder(*at));
    sim_.run_for(kFreeingStep);
    bool dispatched = true;
    for (const auto& machine : machines_) {
      if (length % 1s == 0s) check_files(*machine);
      LightNode* at = serving(*machine);
      dispatched = dispatched && at != nullptr && at->node.undispatched() == 0U;
    }
    for (Reminder& reminder : reminders_) {
      if (dispatched && !reminder.committed_at) reminder.committed_at = sim_.now();
    }
  }
}

// In the end only far reminders are left, and every replica has given the rest back.
std::string FreeingWorld::why_not_done() {
  if (!listed_) return "the reminders cannot be listed";
  for (const char* topic : kFreeingConsumed) {
    for (const std::size_t number : oracle_.unsettled(topic)) {
      if (oracle_.first_due_of(number) < sim_.now() + 1h && topic != std::string_view("jobs"))
        return cat("message ", number, " of ", topic, " was not delivered");
      if (topic == std::string_view("jobs") && !listed_->contains(number))
        return cat("message ", number, " is neither settled nor stored");
    }
  }
  for (const auto& [number, wait] : *listed_) {
    if (wait < 1h) return cat("message ", number, " of jobs is still there");
  }
  for (const std::size_t number : oracle_.unsettled("relay")) {
    if (!oracle_.was_copied(number))
      return cat("message ", number, " of relay is neither copied nor delivered");
  }
  for (const auto& machine : machines_) {
    LightNode* at = serving(*machine);
    for (const char* topic : kFreeingTopics) {
      const auto row = at != nullptr ? row_at(*at, topic) : nullptr;
      // The index can be a large part of a small object.
      const std::uint64_t stored = row ? row->assignments.front().remote.bytes / 2 : 0;
      const std::uint64_t local =
          frame_bytes_in(machine->disk(), cat("/data/topics/", topic, "/p00000/"));
      // A reminder may hold four times its size. The child has as many as its parent ever had.
      const bool has_reminders =
          topic == std::string_view("jobs") || topic == std::string_view("later");
      const std::uint64_t reminders =
          !has_reminders ? 0 : std::max(listed_->size(), oracle_.unsettled(topic).size());
      const std::uint64_t most =
          (limited_ ? kFreeingSizeLimit + kFreeingSegmentBytes : 2'000) + 4 * 400 * reminders;
      if (const std::uint64_t bytes = std::max(stored, local); bytes > most)
        return cat(topic, " takes ", bytes, " bytes on ", machine->host(), ", with ", reminders,
                   " reminders");
    }
  }
  return {};
}

RunResult FreeingWorld::run() {
  if (tiered_) objstore::sim::serve_on(store_.emplace(sim_, net_, kFreeingStoreId, "s3"), bucket_);
  for (const auto& machine : machines_) boot(*machine);
  if (!sim_.run_until([this] { return created_; }, 2min)) oracle().fail("there are no topics");
  for (const sim::Fault& fault : plan_.faults) {
    sim_.after(std::chrono::milliseconds(fault.at_ms), sim::kWorld, "fault",
               [this, fault](bool) { apply(fault); });
  }
  traffic_began_ = sim_.now();
  run_for(kFreeingTraffic);
  sends_ = false;
  for (const Nanos end = sim_.now() + 5min; oracle_.violation().empty();) {
    run_for(9s);
    listed_.reset();
    if (LightNode* at = any_node()) at->clients.spawn("list", list_reminders(*at));
    run_for(1s);
    const std::string why = why_not_done();
    if (why.empty()) break;
    if (sim_.now() > end) oracle().fail(why);
  }
  if (store_) store_->kill(sim::Machine::Kill::process_exit);
  return finish(oracle_.violation());
}

}  // namespace

RunResult run_freeing(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log) {
  return FreeingWorld(plan, request, echo_log).run();
}

// Odd seeds have only planned changes.
sim::Plan freeing_plan_of(std::uint64_t seed) {
  sim::Rng random(sim::derive(seed, "freeing"));
  const auto below = [&random](std::uint64_t end) {
    return static_cast<std::int64_t>(random.below(end));
  };
  const bool alone = seed % 5 == 0, faults = seed % 2 == 0, limited = seed % 7 == 0;
  sim::Plan plan{kFreeingScenario, seed, {{"nodes", alone ? 1 : 3}}, {}};
  plan.options["factor"] = seed % 5 < 2 ? 1 : 3;
  plan.options["fair"] = sim::derive(seed, "fair") % 4 == 0 ? 1 : 0;
  plan.options["faults"] = faults ? 1 : 0;
  plan.options["limited"] = limited ? 1 : 0;
  plan.options["late_child"] = seed % 11 % 2 == 0 ? 1 : 0;
  plan.options["tiered"] = !limited && seed % 13 % 3 == 2 ? 1 : 0;
  if (seed % 17 == 16 && !limited && plan.options["tiered"] == 0) plan.options["large_jobs"] = 1;
  plan.options["keep_acked_ms"] = limited ? 3'600'000 : seed % 3 == 0 ? 20'000 : 0;
  plan.options["delay_ms"] = 1'000 + below(8'000);
  std::vector<const char*> kinds = {"clean_restart", "short_disk"};
  if (below(3) == 0) kinds.push_back("purge");
  if (!alone) kinds.insert(kinds.end(), {"move", "move", "move"});
  if (faults) kinds.insert(kinds.end(), {"kill9", "power_cut", "power_cut", "pause", "stall_jobs"});
  if (faults && !alone)
    kinds.insert(kinds.end(), {"link", "one_way", "isolate", "resets", "slow_link"});
  for (std::int64_t at_ms = 3'000 + below(6'000); at_ms < kFreeingTraffic.count();
       at_ms += 100 + below(14'000)) {
    plan.faults.push_back({at_ms, kinds[random.below(kinds.size())], static_cast<int>(below(3)),
                           200 + below(1'000U << below(4))});
  }
  return plan;
}

std::vector<std::string> freeing_marks() {
  std::vector<std::string> marks = {"freeing: message carried",
                                    "freeing: carried message delivered",
                                    "freeing: purged",
                                    "freeing: reminder rescheduled",
                                    "freeing: reminder deleted",
                                    "freeing: freed early for a disk",
                                    "freeing: reminder freed in the store",
                                    "freeing: freed from before a late child"};
  for (const char* topic : kFreeingTopics) marks.push_back(cat("freeing: freed in ", topic));
  return marks;
}

}  // namespace narad::simtest
