#include "internal/replication/replicas/owner.h"

#include <optional>
#include <utility>

namespace narad::replication {

Owner::Owner(Context& context, const std::shared_ptr<storage::OpenPartition>& opened,
             std::function<void()> reopen)
    : owned_(context, opened, std::move(reopen)),
      core_(context.options.silence, context.env.clock.mono()),
      wakeups_(context.env),
      tasks_(context.env) {
  owned_.log().observe_writes(this);
  owned_.stored_leases().journal().observe(this);
  tasks_.spawn("replica owner", epochs_.run());
  tasks_.spawn("replica owner: watch", watch_.run());
  tasks_.spawn("replica owner: consumer state", feed_.run());
  collector_.start();
  succession_.join_hand_over();
  mover_.follow();
}

Task<void> Owner::stop() {
  if (!owned_.begin_closing()) co_return;
  Context& context = owned_.context();
  collector_.keep_granted_leases();
  commits_.close();
  co_await tasks_.stop();
  owned_.log().observe_writes(nullptr);
  owned_.stored_leases().journal().observe(nullptr);
  if (epochs_.has_led()) context.note_complete(owned_.id(), owned_.log_state());
  collector_.note_closing();
  // The offsets of a withdrawn tail will be used again, so its epoch must not be resumed.
  const std::optional<seglog::Position> tail = closing_.tail_to_withdraw();
  if (!tail) closing_.suspend_epoch();
  core_.end_epoch(context.env.clock.mono());
  if (tail) co_await closing_.withdraw(*tail);
}

void Owner::describe(storage::Standing& standing) const {
  Context& context = owned_.context();
  standing.handing_over =
      core_.handing() >= Handing::settling || context.stop >= Stop::handing_over;
  standing.hung = context.hangs.doubts_ownership();
  standing.collecting = collector_.withholds() || succession_.is_in_doubt();
  standing.awaited = collector_.why_consumers_wait();
}

bool Owner::busy() const {
  // The owner's marker would tell the next opening that this one has collected.
  const bool must_collect = collector_.withholds() && epochs_.has_led();
  return mover_.is_changing_disks() || must_collect || core_.busy(commits_.own_log());
}

void Owner::view_changed() {
  const Row row = owned_.current();
  if (row && row->changed_at == seen_version_ && core_.refusal().empty()) return;
  if (row) seen_version_ = row->changed_at;
  mover_.follow();
  wakeups_.decide.notify_all();
  commits_.update();
}

void Owner::call_followers() {
  core_.call_all();
  wakeups_.news.notify_all();
}

void Owner::departures_changed() {
  commits_.update();
  wakeups_.news.notify_all();
}

// Only acks can make room, so leases, purges and freeing go on while records cannot be written.
void Owner::write_failed(const Error& why) {
  const bool lacks_only_space = commits_.write_failed(why);
  if (lacks_only_space) resignation_.on_full_disk(why);
}

void Owner::leases_writing() {
  wakeups_.activity.notify_all();
  wakeups_.news.notify_all();
}

void Owner::leases_written() {
  wakeups_.news.notify_all();
  commits_.update();
}

}  // namespace narad::replication
