// Applies the commands of redrives.
#include <algorithm>

#include "internal/cluster/metastore/rules/apply_commands.h"

namespace narad::metastore::commands {
namespace {

// Moves on to the next partition that has something to move, or ends the redrive.
void find_redrive_work(Redrive& redrive) {
  const RedriveOrder& order = redrive.order;
  while (redrive.partition < order.ends.size() && redrive.next >= order.ends[redrive.partition]) {
    ++redrive.partition;
    redrive.next = Offset(0);
  }
  const bool counted = order.count != 0 && redrive.tally.moved >= order.count;
  if (counted || redrive.partition == order.ends.size()) redrive.state = RedriveState::done;
}

void add_to_tally(RedriveTally& tally, const RedriveTally& more) {
  tally.moved += more.moved;
  tally.refused += more.refused;
  tally.skipped += more.skipped;
  for (const std::string& refusal : more.refusals) {
    if (tally.refusals.size() < kRedriveRefusalsKeptMax) tally.refusals.push_back(refusal);
  }
}

// Calls `change` with the redrive that the command names, and stores the result unless it refuses.
template <class C, class Change>
CommandResult change_redrive(State& state, RaftIndex index, const C& c, Change change) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  TopicRow row = *old;
  const auto redrive = std::ranges::find(row.topic.redrives, c.id, &Redrive::id);
  if (redrive == row.topic.redrives.end())
    return refuse(ResultCode::not_found, "redrive not found");
  const std::uint32_t partition = redrive->partition;
  if (const Result<void> changed = change(*redrive); !changed) return refuse(changed.error());
  // Only another partition's owner needs to notice. Everything that watches the version scans all
  // topics.
  if (redrive->partition != partition) state.versions.topics = index;
  store(state, std::move(row), index);
  return done(state.topics.find(c.name)->topic);
}

}  // namespace

CommandResult run(State& state, RaftIndex index, const StartRedrive& c) {
  const TopicRow* old = state.topics.find(c.name);
  if (old == nullptr) return topic_not_found();
  if (old->topic.incarnation != c.incarnation) return other_incarnation(old->topic);
  if (c.order.ends.size() > old->topic.partitions)
    return invalid("a redrive names unknown partitions");
  if (c.order.to == c.name) return invalid("a redrive cannot move messages to their own topic");
  TopicRow row = *old;
  std::vector<Redrive>& redrives = row.topic.redrives;
  if (!redrives.empty() && redrives.back().running()) {
    return refuse(ResultCode::conflict,
                  cat("redrive ", redrives.back().id, " of ", c.name,
                      " is still running: wait for it, or cancel it"),
                  reasons::kRedriveRunning);
  }
  if (redrives.size() == kRedrivesKeptMax) redrives.erase(redrives.begin());
  if (!redrives.empty()) {
    RedriveOrder& earlier = redrives.back().order;
    earlier.ids = {};
    earlier.missing_ids.resize(std::min(earlier.missing_ids.size(), kRedriveRefusalsKeptMax));
  }
  redrives.push_back({index, c.order});
  find_redrive_work(redrives.back());
  state.versions.topics = index;
  store(state, std::move(row), index);
  return done(state.topics.find(c.name)->topic);
}

CommandResult run(State& state, RaftIndex index, const AdvanceRedrive& c) {
  return change_redrive(state, index, c, [&c](Redrive& redrive) -> Result<void> {
    if (c.step != redrive.steps) return Error(Errc::conflict, "the redrive has advanced");
    ++redrive.steps;
    add_to_tally(redrive.tally, c.tally);
    if (!redrive.running()) return ok();
    redrive.next = std::max(redrive.next, c.next);
    redrive.problem = c.problem;
    if (c.failed) {
      redrive.state = RedriveState::failed;
    } else {
      find_redrive_work(redrive);
    }
    return ok();
  });
}

CommandResult run(State& state, RaftIndex index, const CancelRedrive& c) {
  return change_redrive(state, index, c, [](Redrive& redrive) -> Result<void> {
    if (redrive.running()) redrive.state = RedriveState::cancelled;
    return ok();
  });
}

}  // namespace narad::metastore::commands
