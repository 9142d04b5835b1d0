#pragma once
// InSync decides, for the owner of a partition in one epoch, which records are committed and which
// in-sync set to propose. Pure. Every `row` must be of that epoch, and no older than the previous
// one. See docs/internals/replication.md.
#include <optional>
#include <string>
#include <vector>

#include "internal/core/model/topics/topic.h"

namespace narad::replication {

// What the owner has heard from one follower in this epoch.
struct FollowerProgress {
  PartitionReplica replica;
  // The end of its synced records, once its log is known to be a prefix of the owner's. It is 0 for
  // a follower without a usable log.
  std::optional<Offset> confirmed = {};
  bool has_marker = false;
  bool failing = false;  // its last call failed, or is overdue
  // It is outside the in-sync set, and has caught up. Commits wait for it, so that it stays level
  // with the high watermark until it is admitted.
  bool joining = false;
  std::uint64_t leases = 0;  // of an ordered partition: the last entry of the journal that it has
  // Its call is taking long to arrive, while another follower is ahead. It is dropped if
  // min_in_sync allows that, but commits are never refused because of it.
  bool slow = false;
  // It is failing only because it has no space for records. It has the epoch's marker, and still
  // stores leases and consumer state.
  bool full = false;
  // It has stored no copy of the consumer state in this epoch. If it were admitted, a power cut
  // could leave it in sync without any ack.
  bool lacks_acks = false;

  bool stores_only_state(Offset committed) const { return full && confirmed >= committed; }
};

class InSync {
 public:
  InSync(const Assignment& row, std::uint32_t min_in_sync);

  void set_min_in_sync(std::uint32_t min_in_sync) { min_in_sync_ = min_in_sync; }
  // The followers keep their places for the whole epoch.
  std::vector<FollowerProgress>& followers() { return followers_; }
  const std::vector<FollowerProgress>& followers() const { return followers_; }

  // Returns the offset below which records are committed, given the end of the owner's synced
  // records. Returns nullopt until the epoch's marker is committed.
  std::optional<Offset> high_watermark(const Assignment& row, Offset own_end) const;

  // The same for the journal of an ordered partition's leases. Returns the last committed entry.
  std::uint64_t committed_leases(const Assignment& row, std::uint64_t own_last) const;
  // From now on, a follower is admitted only with the entries up to this one.
  void require_leases(std::uint64_t sequence) { leases_required_ = sequence; }

  // Returns the in-sync set to propose, if any. It equals the current one if the entry is to raise
  // only the version, which withdraws an admission.
  std::optional<std::vector<PartitionReplica>> proposal(const Assignment& row,
                                                        Offset committed) const;
  // Call before proposing. Whatever the outcome, commits wait for these members until the
  // assignment has a later version.
  void proposing(const Assignment& row, const std::vector<PartitionReplica>& in_sync);
  bool admission_pending(const Assignment& row) const;

  // Returns the members that commits need, that cannot confirm, and that cannot be dropped.
  std::vector<PartitionReplica> blockers(const Assignment& row, Offset committed) const;
  // Whether each of these replicas is a follower that stores only state.
  bool store_only_state(const std::vector<PartitionReplica>& replicas, Offset committed) const;

 private:
  const FollowerProgress* find(const PartitionReplica& replica) const;
  // Calls `visit` for each follower that commits wait for, with null if its disk is lost.
  template <class Visit>
  void for_each_awaited(const Assignment& row, Visit visit) const;
  std::vector<PartitionReplica> wanted(const Assignment& row, Offset committed) const;

  std::uint32_t min_in_sync_;
  std::vector<FollowerProgress> followers_;
  std::uint64_t leases_required_ = 0;
  RaftIndex proposed_at_{0};  // the version that `proposed_` was proposed for
  std::vector<PartitionReplica> proposed_;
};

// Returns "n2, n3".
std::string nodes_of(const std::vector<PartitionReplica>& replicas);

}  // namespace narad::replication
