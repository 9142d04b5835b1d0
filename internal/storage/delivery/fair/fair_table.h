#pragma once
// FairTable knows the key and the priority of a fair partition's unsettled records, and chooses the
// next one to lease. LeaseTable alone says what state a record is in. Pure.
//
// A key has a lane for each priority that it has free records of. Most of those are in the lane's
// queue, which takes a few bytes for each and cannot be searched. A record that is leased, waits or
// has come back is "tracked" by its offset instead. If a queued record changes, as when a user
// deletes it, that is noted, and resolved when the record reaches the front of its queue.
//
// The records whose keys it does not know form the "unread" key, and are all tracked. Newer records
// overtake them, so only records that wait should be added as unread.
#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <optional>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "internal/core/model/queues/fairness.h"
#include "internal/core/model/queues/key_scan.h"
#include "internal/storage/delivery/fair/key_bucket.h"
#include "internal/storage/delivery/fair/offset_queue.h"
#include "internal/storage/delivery/leases.h"

namespace narad::delivery {

class FairTable {
 public:
  // `table` must outlive this object. Pass each of its changes to follow() before any other call.
  // Each key begins with a copy of `bucket`.
  FairTable(LeaseTable& table, FairRules rules, KeyBucket bucket)
      : table_(table), rules_(rules), first_bucket_(bucket) {}
  FairTable(const FairTable&) = delete;
  void follow(std::span<const TableChange> changes);
  // Call with the time before any call that chooses or counts.
  void advance(Nanos now);
  // Returns when advance() should be called, because a key gets a token.
  std::optional<Nanos> next_timer() const;
  void set_rules(FairRules rules, KeyBucket bucket);
  // No key takes more than its share of the partition's limit on leases. With a limit of 1, a key's
  // next record waits until those that came back are settled.
  void set_partition_limit(std::uint64_t limit);
  // While this is set, a record that begins to wait counts as unread, unless its key is known
  // anyway.
  void save_memory(bool saves) { saves_memory_ = saves; }
  // The leases in the owner's other partitions count when a key at its limit would give a turn to a
  // worse priority.
  void set_elsewhere(const LeasesElsewhere& leases) { elsewhere_ = leases; }

  // REQUIRES: the scan begins where the last one ended, or later.
  void add(const KeyScan& scan);
  // Tells it the tenants of unread records, and of leased ones that it does not know yet. Other
  // records are ignored. REQUIRES: the scan has no unread records.
  void identify(const KeyScan& scan);
  // Returns the next unread record that is free.
  std::optional<Offset> next_to_identify() const;
  bool has_unread() const { return keys_.contains(Tenant::kUnread); }
  // Returns the leased records whose keys it does not know.
  std::vector<Offset> unidentified_leases() const;

  struct Choice {
    Offset offset;
    Tenant tenant;
    FairRank rank;
    std::optional<Nanos> served_at;  // of the key; nullopt: never
  };
  // Returns the next record of the key that has the fewest leases, and then has waited longest for
  // its turn, among the keys with that priority.
  std::optional<Choice> leader(std::uint8_t priority);
  // Begins the next spare turn of the priority.
  void count_spare_turn(std::uint8_t priority) { ++lines_[priority].spare_turns; }
  // Returns the next record of the key that is due earliest in that priority, if it is due now.
  std::optional<Choice> due(std::uint8_t priority);
  // Returns the record with the lowest offset among those that the limits allow.
  std::optional<Choice> lowest();
  // Which leaders a lease overtakes. It is a debt of its key or its priority while it runs.
  struct Overtaken {
    bool key = false, priority = false;
  };
  // If the lease ends before a consumer has seen it, as in a batch that is cut short, it gives back
  // the turn that it has taken. REQUIRES: the choice is the latest result of those three.
  void lease(const Choice& choice, Overtaken overtaken, Nanos expiry, std::vector<Lease>& out);
  // Returns the figures of that priority, apart from those of its leader.
  FairOffer::Line line(std::uint8_t priority) const;
  bool has_debt() const { return debts_ > 0; }
  // While a key is parked, none of its records is chosen.
  void park(std::uint64_t key, bool parked);

  // Returns an upper bound on the records that could be leased now.
  std::uint64_t ready() const { return ready_; }
  // Returns the limits that hold back a key's free records.
  DeliveryLimits limits() const;
  // Whether the key is known to hold as many leases as it may, by its limit or its share.
  bool is_at_lease_limit(std::uint64_t key) const;
  // Whether some unsettled record has a key or a priority, or some key has used a token lately.
  bool has_tenants() const;
  std::uint64_t tracked() const { return tracked_.size(); }
  // An estimate of its memory.
  std::uint64_t bytes() const;
  // The part of that which deliveries can free now. That leaves out buckets, waiting records, and
  // unread records that a limit holds back.
  std::uint64_t active_bytes() const;
  // The part for the buckets of keys without records.
  std::uint64_t bucket_bytes() const { return kSpentBytes * spent_.size(); }
  // Forgets the fullest of those buckets. REQUIRES: there is one.
  void forget_bucket();

  // ---- These are in fair_table_list.cpp.
  struct Listed {
    KeyLoad load;                  // without the key
    std::optional<Offset> sample;  // a record that has the key; nullopt: those without one
  };
  struct Listing {
    std::vector<Listed> keys;
    std::uint64_t total = 0;
    std::uint64_t unread = 0;
  };
  // Visits every key.
  Listing list(std::size_t most, KeyOrder order) const;
  // Visits every record, and aborts, naming the violated invariant.
  void check_invariants() const;

 private:
  static constexpr std::uint64_t kSpentBytes = 48, kTrackBytes = 32, kFreeBytes = 48;

  // A lane's position in an index.
  struct Place {
    std::uint64_t claim = 0;  // the leases of its key, or the spare turn in which it is due
    std::int64_t turn = 0;    // when the key was last served, or else from its next offset
    friend auto operator<=>(const Place&, const Place&) = default;
  };
  struct Lane {
    OffsetQueue queue;
    std::uint64_t last = 0;      // the spare turn in which it was last served, or began to wait
    std::uint32_t unseen = 0;    // tracked free records that no consumer has had
    std::uint32_t returned = 0;  // those that have come back
    std::uint8_t priority = kDefaultPriority;
    bool retry_is_next = true;
    std::uint32_t passed = 0;  // the leases of its key's better lanes since it was last served
    std::optional<Place> by_rank = {}, by_due = {};  // only while it may be served
    std::uint64_t size() const { return queue.size() + unseen + returned; }
  };
  struct Key {
    std::uint64_t hash = 0;
    std::vector<Lane> lanes;  // by priority
    std::uint32_t in_flight = 0;
    std::uint32_t debt = 0;  // those of its leases that have overtaken another key
    std::uint32_t delayed = 0;
    std::uint32_t retrying = 0;  // those of the delayed records that a consumer has had
    std::optional<Nanos> served_at;
    KeyBucket bucket;
    bool parked = false;
    // It has reached a limit lately, and has spare turns of its own for this many more leases.
    std::uint16_t limited_for = 0;

    // What refresh() has derived from those.
    std::optional<Offset> first_unseen;  // only while it may be served
    std::optional<std::pair<Nanos, std::uint64_t>> timer;
    std::uint64_t ready = 0;
    DeliveryLimits limits = 0;
    bool dormant = false;  // all its records wait
  };
  // The lanes of one priority. A key that was never served is first by rank, and last by due.
  struct Line {
    absl::btree_map<Place, Key*> by_rank, by_due;
    std::uint64_t spare_turns = 0;
    std::uint32_t held = 0, debt = 0;
  };
  // A key has a node of the hash table, a lane, and entries in three B-trees.
  static constexpr std::uint64_t kKeyBytes = sizeof(Key) + sizeof(Lane) + 160;
  enum class State : std::uint8_t { leased, waiting, free };
  struct Track {
    Key* key;
    // If free, Free::turn. 1 if it was leased for a token, or counts as `retrying`.
    std::uint64_t number : 48;
    State state : 6;
    std::uint8_t priority : 8;
    bool is_debt_of_key : 1 = false;
    bool is_debt_of_priority : 1 = false;
  };
  using Tracks = absl::btree_map<Offset, Track>;
  struct Free {
    std::uint64_t key;
    std::uint8_t priority;
    std::uint64_t turn;  // 0 if unseen; the others go in the order in which they came back
    Offset offset;
    friend auto operator<=>(const Free&, const Free&) = default;
  };
  // What a lease has changed in the turns.
  struct TakenTurn {
    std::optional<Nanos> served_at;  // of the key, before the lease
    std::uint64_t last;              // of its lane, like the last two
    std::uint64_t free_turn : 48;    // the record's Free::turn
    bool retry_was_next : 1;
    std::uint32_t passed;
  };

  Key& key_of(std::uint64_t hash);
  Lane& lane_of(Key& key, std::uint8_t priority);
  bool is_limited(const Key& key) const {
    return rules_.has_limits() && key.hash > Tenant::kUnread;
  }
  // Whether a record must be identified before it is leased.
  bool holds_back_unread() const { return rules_.has_limits() || keeps_order_; }
  std::uint64_t left_of_share(const Key& key) const {
    return share_ - std::min<std::uint64_t>(share_, key.in_flight);
  }
  void enqueue(Tenant tenant, OffsetRun run);
  void dequeue_below(Lane& lane, Offset end);
  // Tracks a record that is neither queued nor tracked, unless it is settled. These three leave
  // the key to be refreshed. A record that has come back gets `free_turn`, or the last if that is
  // 0.
  void track(Key& key, std::uint8_t priority, Offset offset, std::uint64_t free_turn = 0);
  void insert_track(Offset offset, Track entry);
  void untrack(Tracks::iterator it);
  void retrack(Offset offset, bool unseen);
  void give_back(const TakenTurn& turn, Key& key, std::uint8_t priority);
  std::uint64_t receives_of(Offset offset) const;
  // Resolves the changed records at the front of the key's queues. Returns whether there were any,
  // and the key may then be gone.
  bool resolve_fronts(Key& key);
  // Updates the indexes after a change to the key, and removes the key if nothing is left of it.
  void refresh(Key& key);
  void place(Key& key, Lane& lane, bool may_be_served);
  void count_lease(const Track& entry, int change);
  std::uint64_t room_of(const Key& key, DeliveryLimits& limits) const;
  void refresh_all();

  std::optional<Offset> first_unseen(const Key& key, const Lane& lane) const;
  // REQUIRES: the lane has one.
  const Free& first_returned(const Key& key, const Lane& lane) const;
  Offset next_of(const Key& key, const Lane& lane) const;
  // Returns the lane that takes the lane's turn: a worse one of its key that is due, or itself.
  const Lane& lane_for(const Key& key, const Lane& turn) const;
  // Returns the record that takes the lane's turn.
  Choice choose(const Key& key, const Lane& turn) const;
  const Lane& lane_with_first_unseen(const Key& key) const;
  void correct_waiting(const Key& key, KeyLoad& load, std::size_t& runs_left) const;

  LeaseTable& table_;
  FairRules rules_;
  KeyBucket first_bucket_;
  LeasesElsewhere elsewhere_;
  std::uint64_t share_ = UINT64_MAX;  // of the partition's leases, for one key
  Nanos now_{0};
  Offset end_{0};  // of the records that were added

  std::unordered_map<std::uint64_t, Key> keys_;
  Tracks tracked_;
  absl::btree_set<Free> free_;
  absl::btree_map<Offset, TakenTurn> taken_turns_;  // of each lease of lease()
  OffsetSet changed_;  // covers the queued records above the frontier that are not free and unseen

  ByPriority<Line> lines_;
  absl::btree_map<Offset, Key*> by_age_;
  absl::btree_map<std::pair<Nanos, std::uint64_t>, Key*> timers_;
  // The buckets of keys without records, until they are as full as that of a new key.
  absl::btree_map<std::uint64_t, KeyBucket> spent_;
  absl::btree_set<std::pair<Nanos, std::uint64_t>> spent_by_time_;

  std::uint64_t ready_ = 0;
  std::uint64_t identified_leases_ = 0;
  std::uint64_t dormant_keys_ = 0;
  std::uint64_t tracked_with_priority_ = 0;  // other than the default
  std::uint64_t keys_at_lease_limit_ = 0, keys_at_rate_limit_ = 0, keys_at_share_ = 0;
  std::uint64_t queue_bytes_ = 0;
  std::uint64_t returns_ = 0;
  std::uint64_t debts_ = 0;   // the leases that are one of either kind
  Nanos last_served_at_{0};   // no two keys have the same time
  bool leaves_some_ = false;  // the share is less than the limit
  bool keeps_order_ = false, saves_memory_ = false;
};

}  // namespace narad::delivery
