#include "internal/storage/delivery/waiters.h"

#include <iterator>
#include <utility>

#include "pkg/async/timeout.h"

namespace narad::delivery {
namespace {

// More than the number of waiters on any node.
constexpr std::uint64_t kEverybody = 1u << 30;

}  // namespace

void Waiters::wake(std::uint64_t count, Scope of) {
  const WakeUp wake_up{last_rank_, true, {}, of};
  while (count > 0 && wake_first(&Rows::sleeping, wake_up)) --count;
  if (count == 0) return;
  // A waiter that is busy polling, perhaps another node, may get to this message late or leave with
  // a different one, so other nodes are notified too.
  if (watched_) listener_(count, of);
  while (count > 0 && wake_first(&Rows::busy, wake_up)) --count;
}

void Waiters::wake_for(const std::string& node, std::uint64_t count, Scope of) {
  const WakeUp wake_up{last_rank_, false, node, of};
  while (count > 0 && wake_first(&Rows::sleeping, wake_up)) --count;
  while (count > 0 && wake_first(&Rows::busy, wake_up)) --count;
}

void Waiters::wake_all(bool elsewhere) {
  wake_for({}, kEverybody);
  if (elsewhere && watched_) listener_(kEverybody, {});
}

bool Waiters::wake_first(Row Rows::* kind, const WakeUp& wake_up) {
  Row* first = nullptr;
  for (auto& [scope, rows] : rows_) {
    Row& row = rows.*kind;
    if (row.empty() || (scope && wake_up.of && scope != wake_up.of)) continue;
    if (first == nullptr || row.front()->enrolled_ < first->front()->enrolled_) first = &row;
  }
  if (first == nullptr || first->front()->enrolled_ > wake_up.rank) return false;
  Ticket* ticket = first->front();
  first->pop_front();
  --size_;
  ticket->woken_for_ = wake_up.of;
  ticket->woken_ = true;
  ticket->passing_ = wake_up.rank;
  ticket->from_here_ = wake_up.from_here;
  ticket->notified_by_ = wake_up.notified_by;
  ticket->event_.notify_all();
  return true;
}

Waiters::Ticket::Ticket(Env& env, std::shared_ptr<Waiters> waiters, Scope scope)
    : waiters_(std::move(waiters)),
      scope_(scope),
      rows_(waiters_->rows_[scope]),
      env_(env),
      event_(env) {
  enrol();
}

Waiters::Ticket::~Ticket() {
  leave_row();
  pass_on();
}

void Waiters::Ticket::leave_row() {
  if (woken_) return;
  (sleeping_ ? rows_.sleeping : rows_.busy).erase(place_);
  --waiters_->size_;
}

void Waiters::Ticket::enrol() {
  woken_ = sleeping_ = false;
  enrolled_ = ++waiters_->last_rank_;
  place_ = rows_.busy.insert(rows_.busy.end(), this);
  ++waiters_->size_;
}

void Waiters::Ticket::pass_on() {
  const std::uint64_t rank = std::exchange(passing_, 0);
  if (rank == 0) return;
  const WakeUp wake_up{rank, from_here_, notified_by_, woken_for_};
  if (waiters_->wake_first(&Rows::sleeping, wake_up)) return;
  // Notify no one while the node is being destroyed: its components may be gone.
  if (from_here_ && waiters_->watched_ && !env_.parking.dead()) waiters_->listener_(1, woken_for_);
  (void)waiters_->wake_first(&Rows::busy, wake_up);
}

void Waiters::Ticket::used() {
  if (!woken_) passing_ = 0;
}

// Inserts in rank order, which is usually at the end.
void Waiters::Ticket::move(Row& from, Row& to) {
  auto before = to.end();
  while (before != to.begin() && (*std::prev(before))->enrolled_ > enrolled_) --before;
  to.splice(before, from, place_);
}

Task<bool> Waiters::Ticket::wait(Deadline deadline) {
  if (!woken_) {
    pass_on();  // this waiter could not use the wake-up
    notified_by_.clear();
    move(rows_.busy, rows_.sleeping);
    sleeping_ = true;
  }
  while (!woken_) {
    const Nanos left = deadline.left(env_);
    if (left <= Nanos(0)) {
      move(rows_.sleeping, rows_.busy);
      sleeping_ = false;
      co_return false;
    }
    co_await event_.wait_for(left);
  }
  enrol();
  co_return true;
}

}  // namespace narad::delivery
