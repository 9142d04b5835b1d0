#pragma once
// Relief has settled messages freed before their time: when a disk of this node is about to refuse
// messages, when a copy of a partition needs room, and when a topic has outgrown its
// max_size_bytes. It chooses the oldest segments, and asks their partitions' owners, which decide.
// It also tells DiskHealth how much each disk could gain in that way. Owned by the node; runs on
// its loop.
#include <map>
#include <string>
#include <vector>

#include "internal/messages/freeing/freer.h"
#include "internal/placement/planner/capacity.h"
#include "internal/placement/planner/misfit.h"

namespace narad::peer {
class Server;
}

namespace narad::freeing {

class Relief {
 public:
  // `freer` must outlive this object.
  Relief(Env& env, Uses uses, Freer& freer);
  // REQUIRES: `server` is not listening yet.
  void add_route(peer::Server& server);

  Task<void> watch_disks();   // until it is cancelled
  Task<void> watch_limits();  // likewise
  // See broker::Broker::Parts::make_room.
  Task<Result<void>> make_room(std::string topic, Error refusal);

  // ---- Room for copies of partitions, in room.cpp

  // Returns the bytes that freeing would certainly take off this node's replica, as last surveyed.
  std::uint64_t freeable_in(const TopicPartition& id) const;
  // Frees until the disk has `available` bytes, for a few seconds at most. Returns whether it has.
  Task<bool> make_room_on(std::string disk, std::uint64_t available);
  // Call before the first write of a new replica. Makes room for it and for the others that are
  // being copied, below `max_disk_percent`. Fails with ENOSPC if the replica would fill its disk.
  Task<Result<void>> make_room_for(TopicPartition id, placement::AskSize ask_size,
                                   std::uint32_t max_disk_percent);
  // Describes the replicas for which that has failed.
  std::vector<std::string> troubles() const;
  // Asks the partition's owner to free enough for it to fit in `bytes`. Returns whether the topic
  // allows that.
  Task<bool> shrink(TopicPartition id, std::uint64_t bytes);
  // The same for each misfit. Its disk's node is also asked to free what is missing.
  Task<void> help_misfits(std::vector<placement::Misfit> misfits);

 private:
  struct Volume {
    std::uint64_t id = 0;
    DiskSpace space;
    bool has_wal = false;
    std::vector<std::string> disks = {};  // the ids of those whose `topics/` it holds
  };
  // The last survey of a local replica.
  struct Replica {
    RaftIndex topic_changed_at{0};
    std::uint64_t volume = 0;
    Offset oldest{0};
    std::vector<Offer> offers;
    HeldSpace held;  // if all of its space were wanted
    std::uint64_t finished_bytes = 0;
    std::uint64_t bytes = 0, freeable_bytes = 0;
    bool frees = false;                     // by its topic's settings
    std::optional<Nanos> surveyed_at;       // unset if it may have changed since
    std::pair<Incarnation, RaftIndex> log;  // with its last reset; `ages` are those of that log
    SteadyAges ages;
    std::optional<Offset> asked_at = {};  // its oldest offset at the last request
    Nanos rests_until{0};                 // after a request that brought nothing
  };
  // The settled messages on the WAL's volume.
  struct Finished {
    std::uint64_t kept = 0;   // by topics that never free any
    std::uint64_t held = 0;   // in the other topics
    std::string topic = {};   // that keeps the most
    HeldSpace obstacle = {};  // that holds the most
    TopicPartition held_in = {};
    // The topic whose other messages take the most, and their bytes.
    std::string backlog_in = {};
    std::uint64_t backlog = 0;
  };

  bool any_topic_frees();
  Task<std::vector<Volume>> measure_volumes();
  // Frees space on the volumes that lack it. `urgent`: a producer is waiting.
  Task<void> run_round(bool urgent);
  // The last survey of a closed replica serves for `closed_for`.
  Task<void> survey_replicas(metastore::ViewPtr view, Nanos closed_for);
  void publish_freeable(const std::vector<Volume>& volumes);
  // Returns when a round has ended that begins after the call, or at the deadline.
  Task<void> await_round(Deadline deadline);
  // Adds the requests to each owner that would make up the volume's shortfall.
  void choose_requests(const metastore::State& view, const Volume& volume, std::uint64_t bytes,
                       std::map<std::string, std::vector<wire::FreeRequest>>& by_owner);
  Task<bool> ask(std::string owner, std::vector<wire::FreeRequest> requests);
  Task<bool> call(std::string node, wire::FreeCall body);
  Task<void> serve(wire::FreeCall call, std::string caller);
  // Returns the offset below which the partition must be freed to fit, or 0 if that cannot help.
  Task<Offset> end_that_fits(TopicPartition id, std::uint64_t bytes);
  // Has the next round free that much more than the disk's room, if it has such finished work.
  void want_more_room(const std::string& disk, std::uint64_t bytes);
  Finished finished_on(std::uint64_t volume) const;
  Task<void> enforce_limit(metastore::TopicRowPtr topic, std::vector<PartitionId> owned);

  Env& env_;
  const Uses uses_;
  Freer& freer_;
  metastore::Selection local_, limited_;
  RaftIndex topics_version_{0};
  bool any_topic_frees_ = false;
  std::vector<std::string> other_volumes_;  // a path on each, beside the disks' own
  Nanos other_volumes_due_{0};
  std::map<TopicPartition, Replica> replicas_;   // empty while no topic frees
  Nanos survey_due_{0};                          // while no volume is short
  std::vector<Volume> volumes_;                  // as last measured
  std::map<std::string, std::uint64_t> wanted_;  // available bytes after the next round, by disk
  struct Incoming {
    std::uint64_t bytes = 0;
    std::string refusal = {};  // empty if it fits
  };
  std::map<TopicPartition, Incoming> incoming_;  // the replicas that are being copied

  // A producer waits for a round that begins after its refusal.
  std::uint64_t rounds_begun_ = 0, rounds_ended_ = 0;
  bool urgent_ = false;
  Event wake_, round_ended_;
  Nanos freed_for_wal_at_ = Nanos::min();
  Nanos hopeless_until_ = Nanos::min();  // an urgent round has just freed nothing
  Finished finished_;                    // zero unless the WAL's volume is full
};

}  // namespace narad::freeing
