#pragma once
// TopicLock orders the opening, closing and removal of one topic's partitions. Work on the topic's
// directory takes the whole lock. Work on one partition takes that partition's stripe, so a few
// partitions can wait for their syncs at the same time. Runs on the node's loop.
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "internal/core/model/names.h"
#include "pkg/async/event.h"
#include "pkg/base/ids.h"

namespace narad::storage {

class TopicLock {
  struct Leave {
    void operator()(TopicLock* lock) const;
  };

 public:
  static constexpr std::size_t kStripes = 8;

  // Releases what it holds when it is destroyed or assigned to.
  struct [[nodiscard]] Guard {
    Mutex::Guard stripe = {};
    Mutex::Guard whole = {};
    std::unique_ptr<TopicLock, Leave> shared = {};  // null for the whole lock
    Mutex::Guard turn = {};  // for the holder to fill, with one that ends together with the lock
  };
  // What the partitions of one stripe have in common.
  struct Stripe {
    explicit Stripe(Env& env) : lock(env), open_turn(env), owner_turn(env), marked(env) {}
    Mutex lock;       // only for TopicLock itself
    Mutex open_turn;  // taken before the lock, so that one task at a time makes room
    // Taken before `open_turn` to open a partition as its owner. A follower thus waits for at most
    // two such opens, and answers before its owner drops it from the in-sync set.
    Mutex owner_turn;
    Event marked;  // after each attempt to mark a first use
  };
  // The topic's directory on one disk.
  struct Directory {
    Incarnation incarnation{0};
    std::string disk;
    friend bool operator==(const Directory&, const Directory&) = default;
  };

  explicit TopicLock(Env& env) : env_(env), whole_(env), left_(env) {}

  // Excludes every other holder. Stripes that are requested later wait for it.
  Task<Guard> lock_all();
  // Excludes lock_all(), and the holders of the same stripe.
  Task<Guard> lock(PartitionId partition);
  // Like lock(), if the directory is ready: `is_in_use` says so, or a present holder has reported
  // it. Otherwise it also excludes every other holder, until report_ready().
  Task<Guard> lock_in(Directory directory, PartitionId partition, std::function<bool()> is_in_use);
  // Reports that the directory is ready, and keeps only the stripe. REQUIRES: `guard` is from
  // lock_in().
  void report_ready(Guard& guard, Directory directory);
  Stripe& stripe(PartitionId partition);

 private:
  void share(Guard& guard);

  Env& env_;
  Mutex whole_;
  std::size_t sharers_ = 0;  // holders of a stripe
  // Forgotten with the last of those, because a holder of the whole lock may remove the directory.
  std::optional<Directory> ready_;
  Event left_;
  std::array<std::unique_ptr<Stripe>, kStripes> stripes_;  // each is created at its first use
};

}  // namespace narad::storage
