// The scenario "fanout": an operator who creates, attaches, detaches, grows and deletes parents and
// children, and the connection between the World and its FanoutWatch.
#include "internal/testing/simtest/checks/fanout_watch.h"
#include "internal/testing/simtest/faults/disks.h"
#include "internal/testing/simtest/world/parts.h"
#include "pkg/async/timeout.h"

namespace narad::simtest {

using namespace std::chrono_literals;

namespace {

// After all faults, until every record is copied. It covers the delays and the clock skew.
constexpr Nanos kCopiesMax = 120s;
constexpr std::uint32_t kGrownPartitionsMax = 4;

bool is_parent(std::string_view name) { return name == "orders" || name == "short"; }

metastore::TopicSpec draw_topic_spec(Rng& random, const std::string& name) {
  metastore::TopicSpec spec;
  spec.name = name;
  spec.partitions = static_cast<std::uint32_t>(random.range(1, 2));
  spec.visibility_timeout_ms = 1'500;
  spec.max_in_flight_per_partition = 200;
  spec.max_acked_ahead_per_partition = 200;
  return spec;
}

// Only "later" has a delay, because clients produce to "feed" directly. The retention of "short" is
// too short for a delay.
metastore::LinkSpec draw_link(Rng& random, std::string_view child) {
  metastore::LinkSpec link;
  const bool unusual = random.below(5) == 0;
  link.parent = child != "later" && (child == "feed") != unusual ? "short" : "orders";
  if (child == "later") link.delay_ms = static_cast<std::int64_t>(random.range(300, 4'000));
  if (random.below(3) == 0) link.from = metastore::CopyFrom::earliest;
  return link;
}

}  // namespace

// ---- the operator ------------------------------------------------------------------------------

// Runs `moves promote` for each move whose source is dead, and accepts the loss.
Task<void> App::promote_partial_copies() {
  const metastore::ViewPtr view = node_.broker().view();
  std::vector<TopicPartition> stalled;
  each_log(view.get(), [&](const LogName& log, const Topic&, const Assignment& a) {
    if (a.target_node.empty()) return;
    if (view->members.find(a.owner_node)->status == metastore::MemberStatus::dead) {
      stalled.push_back(log.partition);
    }
  });
  for (const TopicPartition& id : stalled) {
    wire::PromoteRequest request{.partition = id};
    const auto plan = co_await node_.admin().promote_move(request);
    if (!plan || plan.value().outcome != wire::PromoteOutcome::planned) continue;
    if (plan.value().wait_ms > 0) continue;
    world_.accepted_copies_[plan.value().move_id] = plan.value().copy;
    request = {id, true, "simulation", plan.value().move_id, plan.value().dead_mark, {}};
    const auto done = co_await node_.admin().promote_move(request);
    if (done && done.value().outcome == wire::PromoteOutcome::promoted) {
      world_.reach_.hit("fan-out: promoted by the operator");
    }
  }
}

// Each topic has one operator, who therefore knows which attach its own request made.
Task<void> App::fanout_operator(std::uint32_t topic) {
  Rng random = stream("fan-out operator", topic);
  const std::string name = kFanoutTopics[topic];
  while (world_.phase_ == Phase::faults) {
    const auto row = node_.broker().view()->topics.get(name);
    const bool settled = row != nullptr && (is_parent(name) || !row->topic.parent.empty());
    co_await sleep_for(env_, pause(random, settled ? 3s : is_parent(name) ? 100ms : 1'500ms));
    if (world_.phase_ != Phase::faults) break;
    co_await promote_partial_copies();
    if (settled) {
      co_await change_fanout_topic(random, row->topic);
    } else {
      co_await create_or_attach(random, name);
    }
  }
}

Task<void> App::create_or_attach(Rng& random, std::string name) {
  api::Broker& broker = node_.broker();
  const auto row = broker.view()->topics.get(name);
  metastore::TopicSpec spec = draw_topic_spec(random, name);
  if (name == "short") spec.retention_ms = world_.short_retention() / 1ms;
  if (is_parent(name) || (row == nullptr && name != "mirror" && random.below(2) == 0)) {
    auto created = co_await broker.create_topic(std::move(spec));
    co_return expect_valid(name, created ? nullptr : &created.error());
  }
  const metastore::LinkSpec link = draw_link(random, name);
  Result<Topic> linked = Topic{};
  if (row == nullptr) {
    const bool replica = name == "mirror";
    if (replica || random.below(2) == 0) spec.partitions = 0;
    metastore::ChildSpec child{std::move(spec), link, replica};
    linked = co_await broker.create_child(std::move(child));
  } else {
    linked = co_await broker.attach_child(name, row->topic.incarnation, link);
  }
  if (!linked) {
    if (linked.error().code() == Errc::unavailable)
      world_.reach_.hit("fan-out: attach unavailable");
    co_return expect_valid(cat("child ", name), &linked.error());
  }
  world_.reach_.hit(row == nullptr ? "fan-out: created with a parent" : "fan-out: attached");
  world_.look();
  const auto child = broker.view()->topics.get(name);
  if (child != nullptr && link.from == metastore::CopyFrom::earliest) {
    world_.fanout_->oracle().from_earliest(child->topic.attach_epoch);
  }
}

// Few calls end a link, so that many links last until the end of the run.
Task<void> App::change_fanout_topic(Rng& random, Topic topic) {
  api::Broker& broker = node_.broker();
  const std::uint64_t dice = random.below(60);
  if (dice < 5 && !topic.parent.empty()) {
    auto detached = co_await broker.detach_child(topic.parent, topic.name);
    if (detached) world_.reach_.hit("fan-out: detached");
  } else if (dice == 5) {
    world_.oracle_.topic_deleted(topic.name, topic.incarnation);
    auto deleted = co_await broker.delete_topic(topic.name);
    if (deleted) world_.reach_.hit(cat("fan-out: ", to_string(topic.role), " deleted"));
  } else if (dice >= 30 && dice < 54) {
    // This move may never catch up while clients produce, so its copy is often partial.
    metastore::MoveRequest move;
    move.partition = {topic.name,
                      PartitionId(static_cast<std::uint32_t>(random.below(topic.partitions)))};
    move.to =
        host_of(static_cast<int>(random.below(static_cast<std::uint64_t>(world_.knobs_.nodes))));
    move.max_bytes_per_second = metastore::kMoveRateMin * 4;
    const TopicPartition id = move.partition;
    (void)co_await node_.admin().start_move(std::move(move));
    if (world_.plan_.option("lost_source", 0) == 0) co_return;
    // Once in a run, the source of such a move is lost for long enough to be replaced.
    world_.later(pause(random, 1'500ms), [&world = world_, id, isolated = dice % 2 == 0] {
      constexpr std::string_view kLost = "fan-out: source lost";
      const Assignment* row = world.ownership_.newest()->assignment(id.topic, id.partition);
      if (row == nullptr || row->target_node.empty() || world.reach_.count(kLost) > 0) return;
      world.reach_.hit(kLost);
      const int source = world.node_of(row->owner_node);
      if (isolated) return world.apply({0, "away", source, 0});
      world.keep_away(source, false);
    });
  } else if (dice >= 54 && !topic.replica && topic.partitions < kGrownPartitionsMax) {
    metastore::TopicPatch patch;
    patch.partitions = topic.partitions + 1;
    (void)co_await broker.alter_topic(topic.name, std::move(patch));
  }
}

// ---- the checks --------------------------------------------------------------------------------

void World::watch_fanout() {
  fanout_ = std::make_shared<FanoutWatch>(oracle_, reach_);
  sim_.set_step_observer([this](sim::NodeId node) {
    if (node >= knobs_.nodes) return;  // the object store
    sim::Machine& stepped = machine(node);
    if (!stepped.up()) return;
    App& app = stepped.component<App>();
    // The watch must know the ownership and the links that this node knows.
    if (app.started() && app.node().broker().view() != shown_[static_cast<std::size_t>(node)]) {
      look();
    }
    fanout_->stepped(stepped, app.started() ? &app.node() : nullptr,
                     app.may_commit() ? &app.node().partitions() : nullptr);
  });
}

fanout::Hooks World::fanout_hooks_of(int node) {
  fanout::Hooks hooks = fanout_hooks(defect_);
  if (fanout_ == nullptr || defect_ == Defect::drops_not_counted) return hooks;
  hooks.dropped = [this, node](const TopicPartition& parent, const std::string& child, Offset from,
                               Offset to) { fanout_->dropped(node, parent, child, from, to); };
  return hooks;
}

void World::check_copies() {
  if (fanout_ == nullptr || !oracle_.violations().empty()) return;
  FanoutOracle& oracle = fanout_->oracle();
  sim_.run_until(every(250ms, [&] { return oracle.complete(); }), kCopiesMax);
  oracle.check();
}

}  // namespace narad::simtest
