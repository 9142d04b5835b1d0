#include "internal/storage/partitions/copy_gate.h"

namespace narad::storage {

CopyGate::CopyGate(Env& env, Nanos patience)
    : env_(env), patience_(patience), state_(std::make_shared<State>(env)) {}

CopyGate::Hold CopyGate::count(Counts& counts, const TopicPartition& id) {
  const auto entry = counts.try_emplace(id).first;
  ++entry->second;
  const auto release = [state = state_, &counts, entry](const void*) {
    if (--entry->second > 0) return;
    counts.erase(entry);
    state->released.notify_all();
  };
  return {&entry->second, release};
}

CopyGate::Hold CopyGate::enter(const TopicPartition& id) {
  return stop_waits_until_ || state_->closures.contains(id) ? nullptr : count(state_->guards, id);
}

Task<CopyGate::Hold> CopyGate::close(TopicPartition id) {
  Hold closure = count(state_->closures, id);
  (void)co_await state_->released.wait_until(
      stop_waits_until_.value_or(Deadline::after(env_, patience_)),
      [&] { return !state_->guards.contains(id); });
  co_return closure;
}

Task<void> CopyGate::close_all() {
  const Deadline end = stop_waits_until_.emplace(Deadline::after(env_, patience_));
  (void)co_await state_->released.wait_until(end, [this] { return state_->guards.empty(); });
}

}  // namespace narad::storage
