#include "internal/storage/partitions/copy_gate.h"

#include <vector>

namespace narad::storage {

CopyGate::CopyGate(Env& env, Nanos urgent_patience)
    : env_(env), urgent_patience_(urgent_patience), state_(std::make_shared<State>(env)) {}

CopyGate::Hold CopyGate::count(Counts& counts, const TopicPartition& id) {
  const auto entry = counts.try_emplace(id).first;
  entry->second = {entry->second.count + 1, env_.clock.mono()};
  const auto release = [state = state_, &counts, entry](const void*) {
    if (--entry->second.count > 0) return;
    counts.erase(entry);
    state->released.notify_all();
  };
  return {&entry->second, release};
}

CopyGate::Hold CopyGate::enter(const TopicPartition& id) {
  return is_closed_ || state_->closures.contains(id) ? nullptr : count(state_->guards, id);
}

Task<void> CopyGate::await_guards(TopicPartition id, Nanos patience) {
  const Counts& guards = state_->guards;
  for (auto running = guards.find(id); running != guards.end(); running = guards.find(id)) {
    const Nanos left = running->second.newest + patience - env_.clock.mono();
    if (left <= Nanos(0)) co_return;
    (void)co_await state_->released.wait_for(left);
  }
}

Task<CopyGate::Hold> CopyGate::close(TopicPartition id, Haste haste) {
  Hold closure = count(state_->closures, id);
  co_await await_guards(std::move(id), haste == Haste::urgent ? urgent_patience_ : kPatience);
  co_return closure;
}

Task<void> CopyGate::close_all() {
  is_closed_ = true;
  std::vector<TopicPartition> guarded;
  guarded.reserve(state_->guards.size());
  for (const auto& [id, holds] : state_->guards) guarded.push_back(id);
  for (TopicPartition& id : guarded) co_await await_guards(std::move(id), urgent_patience_);
}

}  // namespace narad::storage
