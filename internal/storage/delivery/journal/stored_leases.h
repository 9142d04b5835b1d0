#pragma once
// StoredLeases makes the leases of a partition, and the changes to single records, outlast its
// owner. It writes them to the journal, and resumes those of an earlier owner. Its subclasses
// decide when a lease is written: AgedLeases for an ordinary topic, and CommittedLeases for an
// ordered one. Part of a Delivery. See docs/internals/leases.md.
#include <span>
#include <string_view>

#include "internal/storage/delivery/delivery.h"
#include "internal/storage/delivery/journal/lease_journal.h"
#include "internal/storage/delivery/leases.h"

namespace narad::delivery {

class StoredLeases {
 public:
  // The journal holds this many changes before the other consumer files must take them over.
  static constexpr std::uint64_t kChangesMax = 65'536;
  static constexpr Nanos kConsumerWait = std::chrono::seconds(30);

  // `state` must outlive this object.
  StoredLeases(DeliveryState& state, LeaseVersion stored);
  virtual ~StoredLeases() = default;
  // Resumes the stored leases. REQUIRES: the table has the stored positions and due times.
  void start(const DecodedLeases& stored);
  // Writes the final entry. `rest_is_stored` says that the other consumer files are up to date.
  Task<void> close(bool rest_is_stored);

  LeaseJournal& journal() { return journal_; }
  bool is_ordered() const;
  // Returns once all that is to be stored so far is committed. Errors: see LeaseJournal::commit().
  Task<Result<void>> commit(Deadline deadline);
  // Returns true, once, if a consumer has given back or shortened a stored lease.
  bool take_urgency() { return std::exchange(urgent_, false); }

  // Lets no lease expire while its holder cannot extend it. Call when the node leaves service.
  void update_expiry();
  // Call if the partition was opened only to be counted, which may be long before the holders are
  // back. No lease then expires until note_consumer(), or for kConsumerWait.
  void wait_for_consumer();
  void note_consumer();
  // Says whether the owner refuses settlements until it has the state of the other replicas.
  void set_collecting(bool collecting);

  // ---- A planned change of owner

  // Stores every lease in a final entry. Until unseal(), none expires, and none may be settled.
  void seal();
  void unseal();
  bool is_sealed() const { return phase_ != Phase::serving; }

  // ---- With replicas

  // Takes over a follower's journal if that is the latest so far. REQUIRES: the journal has not
  // begun, and the offer refers only to records below the high watermark.
  void take_offer(const DecodedLeases& offer);
  LeaseVersion latest_version() const { return std::max(offered_, journal_.version()); }
  // Lets the journal write in that epoch.
  void begin_epoch(std::uint64_t epoch);

  // ---- Damage

  // Whether committed entries may be missing.
  bool is_suspect() const { return suspect_; }
  void set_suspect(bool suspect) { suspect_ = suspect; }
  // Returns an error while an ordered partition waits for leases to end that no journal has any
  // more.
  std::optional<Error> why_blocked() const;

  // ---- Changes to single records

  // Call for a record that a user has deleted or rescheduled.
  void note_changed(Offset offset);
  const OffsetSet& changes() const { return changed_; }
  // Call before the other consumer files are stored on every in-sync replica, and pass the result
  // to forget_changes() afterwards.
  std::uint64_t begin_full_store();
  void forget_changes(std::uint64_t store);

  // ---- The deduplication window

  const WindowMarks& window_marks() const { return window_; }
  // Adds to them.
  void mark_window(const WindowMarks& marks);
  void note_late_commit(LateCommit commit);

  // ---- For the Delivery

  // Call after each change to the table.
  virtual void follow(std::span<const TableChange> changes) = 0;
  // Call for a lease that a consumer is about to get.
  virtual void note_granted(Lease lease) {}
  // Call before a lease is given back or extended. It is to end at `expiry`.
  void note_settling(Lease lease, Nanos expiry);
  // Writes the journal's times again once the clock is right. Call it every few seconds while
  // watches_clock(), or while records wait.
  void follow_clock(bool trusted);
  bool watches_clock() const { return may_be_misdated_ || table_.stored_leases() > 0; }

  void check_invariants() const;

 protected:
  bool is_collecting() const { return collecting_; }
  // Writes what has become of the table's outdated() leases.
  void write_outdated();
  void write_held(Offset offset);

  // How an earlier owner's lease goes on.
  struct Resumed {
    Nanos left{0};
    bool doubtful = false;  // see LeaseMarks
  };

  DeliveryState& state_;
  LeaseTable& table_;
  LeaseJournal journal_;
  std::optional<Nanos> blocked_until_;
  OffsetSet changed_;

 private:
  enum class Phase : std::uint8_t {
    serving,
    sealed,        // without a final entry: it has no lease, or the other files may lack acks
    sealed_final,  // the journal says that no lease is settled after it
  };

  enum class Consumers : std::uint8_t { none_yet, awaited, assumed_back };

  // Whether consumers get leases that the journal does not have. They then need no journal that is
  // ready, and the stored ones are dated by the wall clock.
  virtual bool grants_unstored() const = 0;
  // Marks every lease that a consumer has got as stored.
  virtual void store_all() {}
  // Returns nullopt if the lease is known to have ended. `is_final`: it is from a final entry.
  virtual std::optional<Resumed> on_stored(const StoredLease& lease, bool is_final) = 0;
  virtual void on_resumed(const StoredLease& lease) {}
  // Called after the leases of `stored` have been resumed.
  virtual void on_resumed_all(const LeaseState& stored) {}
  // Called when no sound copy of a damaged journal can exist.
  virtual void on_leases_lost() {}
  // Writes that the record is settled. Returns false if follow() has done so.
  virtual bool write_settled(Offset offset, bool acked) = 0;
  // These add what only the subclass knows.
  virtual void complete(StoredLease& lease) const {}
  virtual void complete_state(LeaseState& state) const {}

  void resume(const LeaseState& stored);
  void give_up_lost_leases();
  bool is_in_service() const;
  Task<void> await_service();
  Task<void> end_wait_for_consumer();
  void note_clock();
  LeaseState describe();
  StoredLease describe(const LeaseTable::HeldLease& held) const;
  StoredDue describe_due(Offset offset) const;

  Phase phase_ = Phase::serving;
  Consumers consumers_ = Consumers::none_yet;
  std::optional<Nanos> clock_offset_;  // of the wall clock from the monotonic one
  bool may_be_misdated_ = false;
  bool collecting_ = false;
  bool suspect_ = false;
  bool urgent_ = false;
  WindowMarks window_;
  LeaseVersion offered_;
  std::vector<std::pair<Lease, Nanos>> resumed_;  // with their ends, until the journal has begun
  std::optional<OffsetSet> changed_since_;        // the beginning of a full store
  std::uint64_t full_stores_ = 0;
};

}  // namespace narad::delivery
