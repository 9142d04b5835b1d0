#pragma once
// Waiters is the first-in, first-out queue of long-polls that wait for messages of one partition or
// of a whole topic. It wakes as many waiters as there are new messages, and never loses a wake-up.
// A wake-up for a waiter that is busy polling elsewhere is kept until its next wait(). If a waiter
// cannot use a wake-up, or leaves, the wake-up is passed on, at most once to each waiter that was
// queued before it. A waiter for one partition is not woken for the others. Messages that no local
// waiter takes are reported to a listener, which notifies other nodes. Used on one loop.
//
//   Waiters::Ticket ticket(env, waiters);          // before the first poll
//   for (;;) {
//     ... poll every source; if a message was found: ticket.used(), return it ...
//     ... if the poll covered all that any waiter here could find: ticket.used() ...
//     if (!co_await ticket.wait(deadline)) return nothing;
//   }
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "pkg/async/event.h"
#include "pkg/base/ids.h"

namespace narad {
class Deadline;
}

namespace narad::delivery {

class Waiters {
 public:
  using Scope = std::optional<PartitionId>;  // nullopt: any partition
  // Receives the number of local messages left over after the sleeping waiters were woken. Called
  // only after set_watched(true), which means that other nodes have waiters.
  using Listener = std::function<void(std::uint64_t count, Scope of)>;

  Waiters() = default;
  explicit Waiters(Listener listener) : listener_(std::move(listener)) {}
  Waiters(const Waiters&) = delete;

  // Reports `count` new local messages. Wakes that many waiters, oldest first, and sleeping ones
  // before those that are busy polling. The listener gets only the count that no sleeping waiter
  // takes, because a remote waiter would have to call this node and would arrive after a local one.
  void wake(std::uint64_t count, Scope of = {});
  // Reports that `node` has `count` messages. An empty name wakes waiters for any other reason.
  void wake_for(const std::string& node, std::uint64_t count, Scope of = {});
  // Wakes all local waiters and, if `elsewhere` is set, those on other nodes.
  void wake_all(bool elsewhere);
  // Returns the number of waiters that have not been woken.
  std::size_t size() const { return size_; }
  // Returns whether there is a waiter to wake, on this node or another.
  bool wanted() const { return size() > 0 || watched_; }
  void set_watched(bool watched) { watched_ = watched && listener_; }

  class Ticket;
  using Row = std::list<Ticket*>;  // by rank
  struct Rows {
    Row sleeping, busy;
  };

  class Ticket {
   public:
    // Joins the queue, so a wake-up between construction and wait() is not missed.
    Ticket(Env& env, std::shared_ptr<Waiters> waiters, Scope scope = {});
    Ticket(const Ticket&) = delete;
    ~Ticket();

    // Returns true once woken, after rejoining at the end of the queue, or false if the deadline
    // passes first. Calling it again without used() passes the last wake-up on.
    Task<bool> wait(Deadline deadline);
    // Consumes the last wake-up, so that it is not passed on. Call it when a message was found, or
    // when a complete poll that began after the wake-up showed that no waiter could find one.
    void used();
    // Returns whether a wake-up is pending that wait() has not yet returned.
    bool woken() const { return woken_; }
    // Returns whether the last wake-up was for the one partition that this waiter waits for.
    bool woken_for_its_partition() const { return scope_ && woken_for_ == scope_; }
    // Returns the node whose notification caused the last wake-up. Empty if the wake-up had another
    // cause, or none is outstanding.
    const std::string& notified_by() const { return notified_by_; }

   private:
    friend class Waiters;
    void enrol();
    void leave_row();
    void move(Row& from, Row& to);
    void pass_on();

    std::shared_ptr<Waiters> waiters_;
    const Scope scope_;
    Rows& rows_;
    Env& env_;
    Event event_;
    std::uint64_t enrolled_ = 0;  // rank in the order of enrolment
    bool woken_ = false;          // and wait() has not returned it yet
    bool sleeping_ = false;       // inside wait(); in Rows::sleeping unless woken
    std::uint64_t passing_ = 0;   // a wake-up to pass on reaches ranks up to it; 0: none
    bool from_here_ = false;      // the last wake-up was for a message of this node
    std::string notified_by_;     // of the last wake-up
    Scope woken_for_;             // likewise
    Row::iterator place_;         // valid unless woken
  };

 private:
  struct WakeUp {
    std::uint64_t rank = 0;  // only tickets up to this rank may receive it
    bool from_here = false;
    std::string notified_by;
    Scope of;
  };
  // Wakes the first ticket in that kind of row that qualifies. Returns whether there was one.
  bool wake_first(Row Rows::* kind, const WakeUp& wake_up);

  Listener listener_;
  bool watched_ = false;
  std::map<Scope, Rows> rows_;
  std::size_t size_ = 0;
  std::uint64_t last_rank_ = 0;
};

}  // namespace narad::delivery
