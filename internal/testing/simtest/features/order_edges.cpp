// The runs of the scenario "ordered" in which order meets other features. Each is a series of
// episodes on three nodes with default timing. Faults come between their steps, and the next step
// does not wait for the recovery.
#include <algorithm>

#include "internal/cluster/metastore/move_requests.h"
#include "internal/core/model/messages/attributes.h"
#include "internal/testing/simtest/world/light_world.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

constexpr std::chrono::milliseconds kEdgeWindow = 60s, kBriefRetention = 20s;
constexpr int kEdgeStepsMax = 14;

// A message is written as "a1": its key is the letter, and the whole text is its payload and its
// id.
class EdgeWorld final : public LightWorld {
 public:
  using LightWorld::LightWorld;
  RunResult run();

 private:
  using Texts = std::vector<std::string>;
  using Jobs = std::vector<api::LeasedMessage>;

  void failing_batch();
  void long_outage();
  void redrive_beside_a_lease();
  void brief_retention();
  void purge_and_send_again();

  Task<void> serve(LightNode& at, sim::Machine&) override {
    const Result<void> started = co_await at.node.start();
    at.started = started.has_value();
    if (!started) require(false, started.error().text());
  }
  void require(bool holds, std::string_view otherwise) {
    if (!holds && violation_.empty())
      violation_ = cat("order: at ", format_duration(sim_.now()), ", ", otherwise);
  }
  // Lets a moment pass, and applies the plan's fault for this step to the topic's owner, if any.
  void step(const Topic& topic);
  void await_calm();

  template <class T>
  static Task<void> keep(Task<T> task, std::shared_ptr<std::optional<T>> out) {
    *out = co_await std::move(task);
  }
  // Repeats the request through one node after another, until it succeeds or fails with `accepted`.
  template <class T, class Request>
  Result<T> insist(std::string_view what, Request request, std::optional<Errc> accepted = {}) {
    Result<T> last = Error(Errc::unavailable, "no node is ready");
    for (const Nanos end = sim_.now() + 5min; violation_.empty() && sim_.now() < end;
         sim_.run_for(200ms)) {
      LightNode* at = serving(*machines_[random_.below(machines_.size())]);
      if (at == nullptr) continue;
      const auto out = std::make_shared<std::optional<Result<T>>>();
      at->clients.spawn("request", keep(request(at->node), out));
      if (!sim_.run_until([&] { return out.use_count() == 1; }, 2min) || !*out) continue;
      last = std::move(**out);
      if (last || last.error().code() == accepted) return last;
    }
    require(false, cat(what, " keeps failing: ", last.error().text()));
    return last;
  }
  metastore::TopicRowPtr row_of(const Topic& topic);
  Topic create(const std::string& name, std::chrono::milliseconds retention = {});
  std::vector<Placement> send(const Topic& topic, const Texts& texts);
  Jobs take(const Topic& topic, std::uint32_t max, Nanos patience);
  bool settle(const Topic& topic, const api::LeasedMessage& job, SettleMode mode);
  // Consumes and acks until nothing has come for a while, and compares that with `expected`.
  void expect_messages(const Topic& topic, const Texts& expected);

  sim::Rng random_ = sim_.stream("order edges");
  MessageIdSource ids_{1, 2};
  std::int64_t steps_ = 0;
  std::string violation_;
};

// ---- episodes ----------------------------------------------------------------------------------

// The topic's child is also its dead-letter topic.
void EdgeWorld::failing_batch() {
  const Topic jobs = create("jobs"), review = create("review");
  metastore::LinkSpec link;
  link.parent = jobs.name;
  link.parent_incarnation = jobs.incarnation;
  metastore::TopicPatch patch;
  patch.retries = metastore::RetryPatch{{}, 1, review.name};
  const auto attach = [&](node::Node& at) {
    return at.broker().attach_child(review.name, review.incarnation, link);
  };
  const auto limit = [&](node::Node& at) { return at.broker().alter_topic(jobs.name, patch); };
  if (!insist<Topic>("an attach", attach) || !insist<Topic>("a change", limit)) return;
  send(jobs, {"a1", "a2", "a3", "a4"});
  expect_messages(review, {"a1", "a2", "a3", "a4"});
  Jobs batch = take(jobs, 10, 1min);
  require(batch.size() == 4, "a batch was not filled from its key");
  const auto is_crash_to_come = [&](const sim::Fault& fault) {
    return fault.at_ms >= steps_ && fault.at_ms < steps_ + std::ssize(batch) - 1 &&
           (fault.kind == "kill9" || fault.kind == "power_cut");
  };
  for (; !batch.empty(); batch.pop_back()) {
    std::swap(batch.back(), batch[random_.below(batch.size())]);
    step(jobs);
    settle(jobs, batch.back(), SettleMode::nack);
    // A crash may lose the delivery counts of the last seconds.
    if (batch.back().record.payload == "a1" && std::ranges::any_of(plan_.faults, is_crash_to_come))
      sim_.run_for(3s);
  }
  expect_messages(jobs, {"a2", "a3", "a4"});
  expect_messages(review, {"a1"});
  reach_.hit("order: failing batch");
}

void EdgeWorld::long_outage() {
  const Topic pay = create("pay");
  send(pay, {"a1"});
  await_calm();
  for (const auto& from : machines_) {
    for (const auto& to : machines_) {
      if (from != to) net_.block(from->id(), to->id());
    }
  }
  const Nanos healed_at = sim_.now() + kEdgeWindow + 1s * random_.below(20);
  sim_.after(healed_at - sim_.now(), sim::kWorld, "heal", [this](bool) { net_.heal(); });
  reach_.hit("order: original committed after an outage", send(pay, {"a2"})[0].duplicate);
  sim_.run_for(std::max<Nanos>(healed_at - sim_.now(), 0s));
  step(pay);
  step(pay);
  const bool is_known = send(pay, {"a2"})[0].duplicate;
  const Nanos confirmed_at = sim_.now();  // after a crash, the next owner may have committed it
  // With one copy, the owner commits during the outage.
  if (plan_.option("factor", 3) == 1 || sim_.now() >= healed_at + kEdgeWindow) return;
  require(is_known, "a repeat was stored within the window");
  expect_messages(pay, {"a1", "a2"});
  sim_.run_for(std::max<Nanos>(confirmed_at + kEdgeWindow + 1s - sim_.now(), 0s));
  step(pay);
  send(pay, {"a2"});
  // The window of a message that a crash has left in doubt ends too, although no request comes.
  step(pay);
  await_calm();
  sim_.run_for(kEdgeWindow + 15s);
  send(pay, {"a2"});
  expect_messages(pay, {"a2", "a2"});
}

void EdgeWorld::redrive_beside_a_lease() {
  const Topic dead = create("dead"), target = create("target");
  const std::vector<Placement> places = send(dead, {"a1", "b1", "a2", "b2", "a3", "b3"});
  const Jobs held = take(dead, 1, 1min);
  if (held.empty()) return require(false, "a message is not delivered");
  messages::RedriveRequest request{target.name, 0, 1};
  const bool by_id = random_.below(2) == 0;
  for (std::size_t i = 1; by_id && i < places.size(); ++i) request.ids.push_back(places[i].id);
  const metastore::TopicRowPtr row = row_of(dead);
  const auto start = [&](node::Node& at) { return at.queues().start_redrive(row, request); };
  if (!insist<Redrive>("a redrive", start)) return;
  for (int n = 0; n < 3; ++n) step(dead);
  expect_messages(target, {"b1", "b2", "b3"});
  require(settle(dead, held[0], SettleMode::ack), "a redrive has ended a lease");
  expect_messages(dead, {"a2", "a3"});
  reach_.hit("order: redrive beside a lease");
}

void EdgeWorld::brief_retention() {
  const Topic brief = create("brief", kBriefRetention);
  send(brief, {"a1"});
  step(brief);
  await_calm();
  sim_.run_for(kBriefRetention * 11 / 10 + 10s);
  send(brief, {"a2"});
  expect_messages(brief, {"a2"});
  reach_.hit("order: retention within the window");
}

void EdgeWorld::purge_and_send_again() {
  const Topic suite = create("suite");
  send(suite, {"a1", "a2"});
  const metastore::TopicRowPtr row = row_of(suite);
  step(suite);
  const auto purge = [&](node::Node& at) { return at.queues().purge(row, {.forgets_ids = true}); };
  if (!insist<messages::PurgeReport>("a purge", purge)) return;
  step(suite);
  send(suite, {"a2"});
  send(suite, {"a2"});
  expect_messages(suite, {"a2"});
  reach_.hit("order: ids forgotten");
}

// ---- requests ----------------------------------------------------------------------------------

metastore::TopicRowPtr EdgeWorld::row_of(const Topic& topic) {
  for (const auto& machine : machines_) {
    LightNode* at = serving(*machine);
    if (auto row = at != nullptr ? at->node.broker().view()->topics.get(topic.name) : nullptr)
      return row;
  }
  return nullptr;
}

Topic EdgeWorld::create(const std::string& name, std::chrono::milliseconds retention) {
  await_calm();
  metastore::TopicSpec spec;
  spec.name = name;
  spec.partitions = 1;
  spec.retention_ms = retention.count();
  spec.visibility_timeout_ms = 3'600'000;
  spec.max_in_flight_per_partition = spec.max_acked_ahead_per_partition = 100;
  spec.replication_factor = static_cast<std::uint32_t>(plan_.option("factor", 3));
  spec.ordering = {name == "pay" ? kEdgeWindow.count() : kWindowMillisMax, false, true};
  const auto made =
      insist<Topic>("a create", [&](node::Node& at) { return at.broker().create_topic(spec); });
  sim_.run_for(2s);
  return made ? made.value() : Topic();
}

std::vector<Placement> EdgeWorld::send(const Topic& topic, const Texts& texts) {
  const auto places = insist<std::vector<Placement>>("a send", [&](node::Node& at) {
    const UnixMillis now = at.clock().wall_millis();
    std::vector<MessagePtr> messages;
    for (const std::string& text : texts) {
      messages.push_back(std::make_shared<const Message>(
          Message{topic.incarnation, topic.name, PartitionId(0), text.substr(0, 1), now, text,
                  ids_.next(now), encode_attributes({.headers = {}, .deduplication_id = text})}));
    }
    return at.broker().send(std::move(messages));
  });
  return places ? places.value() : std::vector<Placement>(texts.size());
}

EdgeWorld::Jobs EdgeWorld::take(const Topic& topic, std::uint32_t max, Nanos patience) {
  const auto consume = [&](node::Node& at) {
    return at.broker().consume({topic.name, topic.incarnation, {}, max, 1s});
  };
  for (const Nanos end = sim_.now() + patience; violation_.empty() && sim_.now() < end;) {
    const Result<Jobs> got = insist<Jobs>("a consume", consume);
    if (got && !got.value().empty()) return got.value();
  }
  return {};
}

bool EdgeWorld::settle(const Topic& topic, const api::LeasedMessage& job, SettleMode mode) {
  const auto request = [&](node::Node& at) {
    return at.broker().settle(topic.name, topic.incarnation, job.handle, mode);
  };
  const Result<void> settled = insist<void>("a settlement", request, Errc::gone);
  return settled || is_already_acked(settled.error());
}

void EdgeWorld::expect_messages(const Topic& topic, const Texts& expected) {
  await_calm();
  Texts got;
  std::string text;
  for (Jobs jobs; !(jobs = take(topic, 10, got.size() < expected.size() ? 90s : 3s)).empty();) {
    for (const api::LeasedMessage& job : jobs) {
      text += ' ' + got.emplace_back(job.record.payload);
      require(settle(topic, job, SettleMode::ack), "a live lease was lost");
    }
  }
  require(got == expected, cat(topic.name, " has delivered [", text, " ], and not its ",
                               expected.size(), " messages from ", expected.front(), " on"));
}

// ---- faults ------------------------------------------------------------------------------------

void EdgeWorld::await_calm() {
  const auto is_ready = [](const auto& machine) {
    LightNode* at = serving(*machine);
    return at != nullptr && at->node.broker().view()->feature_level == kSupportedFeatureLevel;
  };
  for (int n = 0; n < 300 && !std::ranges::all_of(machines_, is_ready); ++n) sim_.run_for(1s);
  require(std::ranges::all_of(machines_, is_ready), "the nodes do not become ready");
  sim_.run_for(3s);
}

Task<Result<void>> stop_light_node(LightNode& at) {
  co_await at.clients.stop();
  co_await at.node.stop();
  co_return ok();
}

Task<void> move_only_partition(node::Node& at, std::string topic, std::string to) {
  metastore::MoveRequest request{{std::move(topic), PartitionId(0)}, std::move(to), {}};
  (void)co_await at.admin().start_move(std::move(request));  // it may be there already
}

void EdgeWorld::step(const Topic& topic) {
  sim_.run_for(1ms * random_.below(2U << random_.below(11)));
  const auto fault = std::ranges::find(plan_.faults, steps_++, &sim::Fault::at_ms);
  const metastore::TopicRowPtr row = row_of(topic);
  if (fault == plan_.faults.end() || !row) return;
  for (const auto& machine : machines_) {
    LightNode* at = serving(*machine);
    if (at == nullptr || machine->host() != row->assignments[0].owner_node) continue;
    if (fault->kind == "move")
      return at->clients.spawn("move",
                               move_only_partition(at->node, topic.name, cat('n', fault->node)));
    if (fault->kind == "clean_restart") {
      const auto out = std::make_shared<std::optional<Result<void>>>();
      at->tasks.spawn("stop", keep(stop_light_node(*at), out));
      require(sim_.run_until([&] { return out->has_value(); }, 2min), "a node does not stop");
    }
    machine->kill(fault->kind == "power_cut" ? sim::Machine::Kill::power_cut
                                             : sim::Machine::Kill::process_exit);
    machine->boot_after(std::chrono::milliseconds(fault->number));
  }
}

RunResult EdgeWorld::run() {
  for (const auto& machine : machines_) boot(*machine);
  for (const auto episode :
       {&EdgeWorld::failing_batch, &EdgeWorld::long_outage, &EdgeWorld::redrive_beside_a_lease,
        &EdgeWorld::brief_retention, &EdgeWorld::purge_and_send_again}) {
    if (violation_.empty()) (this->*episode)();
  }
  return finish(violation_);
}

}  // namespace

RunResult run_order_edges(const sim::Plan& plan, const sim::RunRequest& request, bool echo_log) {
  return EdgeWorld(plan, request, echo_log).run();
}

// The time of a fault is the number of its step.
sim::Plan order_edges_plan_of(std::uint64_t seed) {
  sim::Rng random(sim::derive(seed, "order edges"));
  sim::Plan plan{kOrderedScenario, seed, {{"edges", 1}, {"factor", seed % 5 == 0 ? 1 : 3}}, {}};
  constexpr const char* kKinds[] = {"move", "clean_restart", "kill9", "power_cut"};
  for (int step = 0; step < kEdgeStepsMax; ++step) {
    if (random.below(2) == 0) continue;
    plan.faults.push_back({step, kKinds[random.below(std::size(kKinds))],
                           static_cast<int>(random.below(3)),
                           static_cast<std::int64_t>(random.range(200, 8'000))});
  }
  return plan;
}

}  // namespace narad::simtest
