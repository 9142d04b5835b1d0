#include "internal/replication/replicas/hand_overs.h"

#include <algorithm>
#include <utility>

#include "internal/replication/replicas/hand_over_rules.h"
#include "internal/replication/replicas/owner.h"
#include "pkg/async/timeout.h"
#include "pkg/base/assert.h"

namespace narad::replication {
namespace {

constexpr Nanos kHandOverLook = std::chrono::milliseconds(500);
constexpr Nanos kMoveLook = std::chrono::milliseconds(100);
constexpr Nanos kUrgentDelay = std::chrono::seconds(1);
// Limits the partitions that are suspended at one time, unless the node stops.
constexpr std::size_t kOpenHandOversMax = 32;
constexpr std::size_t kChangesPerEntry = 500;
// A hand-over fails if the assignment changes meanwhile, so a stop tries more than once.
constexpr int kStopRounds = 3;

// Keeps partitions in Context::given_away, also if its task is cancelled.
class GivenAway {
 public:
  explicit GivenAway(Context& context) : context_(context) {}
  GivenAway(const GivenAway&) = delete;
  ~GivenAway() { clear(); }

  void add(const TopicPartition& id) { marks_.push_back(context_.given_away.insert(id)); }
  void clear() {
    if (marks_.empty()) return;
    for (const auto& mark : std::exchange(marks_, {})) context_.given_away.erase(mark);
    context_.changed.notify_all();
  }

 private:
  Context& context_;
  std::vector<std::multiset<TopicPartition>::iterator> marks_;
};

void add_change(std::vector<metastore::ChangeReplicas>& entries, metastore::ReplicaChange change) {
  if (entries.empty() || entries.back().changes.size() == kChangesPerEntry) entries.emplace_back();
  entries.back().changes.push_back(std::move(change));
}

// After a restart or a failover, a copy that a move removes may be the only one with the last
// leases and acks. An owner closes a partition only when it has shared those with every member.
bool has_collected(const Context& context, const TopicPartition& id, const Assignment& row) {
  if (!row.used) return true;
  const auto open = context.partitions.find_open(id);
  if (!open) return context.has_written(id, row.owner_epoch);
  const auto* owner = dynamic_cast<const Owner*>(open->role.get());
  return owner != nullptr && owner->has_collected();
}

// The caller's next look repeats what was refused.
Task<void> propose_each(Context& context, std::vector<metastore::ChangeReplicas> entries) {
  for (metastore::ChangeReplicas& entry : entries)
    (void)co_await context.propose_all(std::move(entry));
}

}  // namespace

Task<void> HandOvers::run() {
  while (!context_.started()) co_await context_.changed.wait();
  while (!is_stopping()) {
    const metastore::Versions versions = context_.metastore.view()->versions;
    co_await carry_out(take_due(), "another replica is preferred");
    co_await advance_moves();
    while (waiting_.empty() && !step_due_ && context_.metastore.view()->versions == versions &&
           !context_.metastore.view()->moves_paused) {
      co_await context_.changed.wait();
    }
    co_await sleep_for(context_.env, any_move_ ? kMoveLook : kHandOverLook);
  }
}

// An open partition fills its new replicas and its new disk by itself. The Service opens one whose
// followers are out of sync.
Task<void> HandOvers::advance_moves() {
  const metastore::ViewPtr view = context_.metastore.view();
  std::vector<Order> orders, to_open;
  std::size_t open = 0;
  bool collects = false;
  any_move_ = false;
  context_.for_each_unsettled(*view, [&](const std::string& topic, PartitionId p,
                                         const Assignment& row) {
    if (!row.moving()) return;
    any_move_ = true;
    const MoveStep step = next_move_step(*view, row, view->topics.find(topic)->topic.min_in_sync);
    if (step.kind == MoveStep::Kind::wait) return;
    const Order order{{topic, p}, row.incarnation, {step.replica}};
    if (step.kind == MoveStep::Kind::copy) {
      to_open.push_back(order);
    } else if (step.kind == MoveStep::Kind::finish && !has_collected(context_, order.id, row)) {
      collects = true;
      if (!context_.partitions.find_open(order.id) && to_open.size() < kOpenHandOversMax)
        to_open.push_back(order);
    } else if (!context_.partitions.find_open(order.id) || ++open <= kOpenHandOversMax) {
      orders.push_back(order);
    }
  });
  // Whether a move has a step to take depends only on the metadata. A step may fail, though.
  step_due_ = collects || !orders.empty() || !to_open.empty();
  if (!is_stopping()) co_await carry_out(std::move(orders), "their replicas move");
  for (const Order& order : to_open) {
    // After a failure, the next look tries again.
    (void)co_await context_.partitions.open(order.id, order.incarnation, storage::OpenFor::read);
  }
}

std::vector<HandOvers::Order> HandOvers::take_due() {
  const metastore::ViewPtr view = context_.metastore.view();
  const Nanos now = context_.env.clock.mono();
  const std::map<TopicPartition, Waiting> before = std::exchange(waiting_, {});
  std::vector<Order> due;
  std::size_t open = 0;
  const auto look = [&](const std::string& topic, PartitionId p, const Assignment& row) {
    const std::optional<WantedOwner> wanted =
        wanted_owner(*view, row, metastore::needs_store(view->topics.find(topic)->topic, row));
    if (!wanted) return;
    const Nanos delay = wanted->urgent ? kUrgentDelay : context_.options.return_after;
    if (delay == Nanos(0)) return;
    const TopicPartition id{topic, p};
    const auto known = before.find(id);
    Waiting& waiting = waiting_[id] = {row.changed_at, now};
    if (known == before.end() || known->second.version != row.changed_at) return;
    const bool is_due = now - known->second.since >= delay;
    if (is_due && (!context_.partitions.find_open(id) || ++open <= kOpenHandOversMax)) {
      due.push_back({id, row.incarnation, {wanted->replica}});
    } else {
      waiting.since = known->second.since;
    }
  };
  // A node that drains or lacks the store gives away its settled partitions too.
  const metastore::Member* self = view->members.find(context_.node_id);
  if (self != nullptr && (self->draining || self->lacks_store())) {
    context_.for_each_owned(*view, look);
  } else {
    context_.for_each_unsettled(*view, look);
  }
  return due;
}

Task<void> HandOvers::before_stop() {
  context_.stop = Stop::handing_over;
  if (!context_.started() || context_.metastore.leader().node.empty()) co_return;
  (void)co_await finishes_within(context_.env, 2 * context_.options.silence, give_all_away());
  if (context_.metastore.leader().node.empty()) co_return;
  context_.stop = Stop::leaving;
  (void)co_await finishes_within(context_.env, planned_patience(context_.options.silence),
                                 leave_in_sync_sets());
}

// Otherwise two followers that restart first could drop the last owner, which alone knows of the
// last leases and acks. The leader cannot drop a stopped node once the quorum has stopped.
Task<void> HandOvers::leave_in_sync_sets() {
  for (int round = 0; round < kStopRounds; ++round) {
    const metastore::ViewPtr view = context_.metastore.view();
    std::vector<metastore::ChangeReplicas> entries;
    view->topics.for_each([&](const metastore::TopicRowPtr& topic) {
      if (!topic->topic.replicated()) return;
      for (std::uint32_t p = 0; p < topic->assignments.size(); ++p) {
        const Row row{view, &topic->assignments[p]};
        const TopicPartition id{topic->topic.name, PartitionId(p)};
        const PartitionReplica* own = row->replica_on(context_.node_id);
        if (own == nullptr || !row->is_in_sync(*own) || !context_.can_spare_this_node(row, id))
          continue;
        auto change = metastore::unchanged_replicas(id, *row);
        std::erase(change.in_sync, *own);
        add_change(entries, std::move(change));
      }
    });
    co_await propose_each(context_, std::move(entries));
  }
}

Task<void> HandOvers::give_all_away() {
  for (int round = 0; round < kStopRounds; ++round) {
    const metastore::ViewPtr view = context_.metastore.view();
    std::vector<Order> orders;
    context_.for_each_owned(
        *view, [&](const std::string& topic, PartitionId p, const Assignment& row) {
          std::vector<PartitionReplica> successors = successors_of(
              *view, row, metastore::needs_store(view->topics.find(topic)->topic, row));
          if (!successors.empty())
            orders.push_back({{topic, p}, row.incarnation, std::move(successors)});
        });
    co_await carry_out(std::move(orders), "this node is stopping");
  }
}

// A closed partition has no lease and no write in progress, so it needs only the entry, and must
// not serve if it opens meanwhile. One that keeps its owner needs only the entry too.
Task<void> HandOvers::carry_out(std::vector<Order> orders, std::string_view why) {
  std::vector<std::shared_ptr<Owner>> owners;
  std::vector<metastore::ChangeReplicas> entries;
  GivenAway closed(context_);
  for (const Order& order : orders) {
    NARAD_ASSERT(!order.successors.empty());
    const auto open = context_.partitions.find_open(order.id);
    if (open && order.successors.front().node != context_.node_id) {
      const auto owner = std::dynamic_pointer_cast<Owner>(open->role);
      if (!owner) continue;
      owner->begin_hand_over(order.successors, is_stopping());
      owners.push_back(owner);
      continue;
    }
    if (order.successors.front().node != context_.node_id) closed.add(order.id);
    const metastore::ViewPtr view = context_.metastore.view();
    metastore::ReplicaChange change =
        planned_hand_over(*view, order.id, order.successors.front(), is_stopping());
    // The successor must be able to collect what only an earlier process of this node has stored.
    if (const Assignment& row = *view->assignment(order.id.topic, order.id.partition);
        is_stopping() && row.used && !context_.has_seen_complete(order.id))
      change.in_sync = row.in_sync;
    add_change(entries, std::move(change));
  }
  co_await propose_each(context_, std::move(entries));
  closed.clear();
  for (const std::shared_ptr<Owner>& owner : owners) co_await owner->hand_over_ended();

  std::erase_if(orders, [this](const Order& order) {
    const Row row = context_.row(order.id, order.incarnation);
    return !row || row->owner_node == context_.node_id;
  });
  if (orders.empty()) co_return;
  context_.stats.hand_overs += orders.size();
  NARAD_LOG_INFO(context_.env.log, "partitions handed over to other replicas", {"why", why},
                 {"partitions", orders.size()}, {"first", to_string(orders.front().id)});
}

}  // namespace narad::replication
