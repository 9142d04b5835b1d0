#pragma once
// StallWatch finds the disks that have stopped finishing writes, and tells DiskHealth. The other
// checks cannot, because they hang too. It runs StallDetector for `topics/` of each disk, the
// ingress WAL, the metastore, and each topic whose directory is a volume of its own. It also times
// the syncs of each volume (slow_syncs.h). Owned by the node; runs on its event loop. Nothing here
// survives a restart.
//
// One stalled disk takes the whole node out of service. A job that hangs on it cannot be cancelled,
// and its task holds locks that the partitions on the other disks need too.
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "internal/storage/partitions/partitions.h"
#include "internal/storage/partitions/slow_syncs.h"
#include "internal/storage/partitions/stall_detector.h"
#include "pkg/async/task_group.h"

namespace narad::storage {

class StallWatch {
 public:
  // The referenced objects must outlive this one. `on_change` is called when a stall begins or
  // ends. `on_timed` gets a directory on each volume every few seconds, with SlowSyncs::slow_for().
  // `awaits_term` returns whether this node's Raft replica is still storing a new term.
  using OnTimed = std::function<void(const std::string& path, Nanos slow_for)>;
  StallWatch(Env& env, Partitions& partitions, metastore::Proposer& metastore,
             std::function<void()> on_change, OnTimed on_timed, std::function<bool()> awaits_term);
  void start();
  Task<void> stop() { return tasks_.stop(); }

  // A finished write shows that its volume is at most busy, and saves a probe.
  void on_wal_written(Nanos took, std::uint64_t bytes) { on_written(wal_, took, bytes); }
  void on_log_written(const TopicPartition& partition, Nanos took, std::uint64_t bytes);

  // Whether clients should use other nodes: a disk is stalled or the node is catching up after
  // that, and another member can serve, as far as this node knows. May be called on any thread.
  bool is_out_of_service() const { return out_of_service_; }
  // Returns the same as a text, which is empty while the node is in service.
  std::string why_out_of_service() const;
  // Whether a slow write of a new Raft term keeps this node from answering the leader, or has done
  // so and the node is catching up. The leader replaces a silent owner before a stall is found.
  bool is_unheard() const { return silenced_ || unheard_catch_ups_ > 0; }
  // Whether a stalled disk has begun to respond again in the last seconds. The other nodes may
  // share its storage, and their reports of the stall are then committed only now, and withdrawn
  // one after the other.
  bool has_just_ended() const;
  // Whether another member is alive and has no faulty disk, as far as this node knows.
  bool others_can_serve() const;

 private:
  struct Directory {
    std::string path;
    std::string disk;                                       // id
    std::shared_ptr<std::atomic<bool>> probe_started = {};  // null without a probe
    SlowSyncs syncs = {};  // of its volume, if it is the first directory there
  };
  Task<void> run();
  Task<void> probe(std::size_t index);
  Task<void> find_topic_volumes();
  void add_new_directories();
  void on_written(std::size_t index, Nanos took, std::uint64_t bytes);
  void end_period();
  void publish();
  Task<void> catch_up();
  Task<void> wait_until_heard();

  Env& env_;
  Partitions& partitions_;
  metastore::Proposer& metastore_;
  const std::function<void()> on_change_;
  const OnTimed on_timed_;
  const std::function<bool()> awaits_term_;
  std::vector<Directory> directories_;  // in the order of detector_
  std::size_t wal_ = 0;                 // its index
  // The indexes of the topics' own volumes, by disk and topic.
  std::map<std::pair<std::string, std::string>, std::size_t> topic_volumes_;
  StallDetector detector_;
  std::optional<Nanos> responded_at_;  // the first end of a probe in the present or the last stall
  bool responds_ = false;              // that is of the present stall
  bool was_stalled_ = false;           // at the last tick
  int catching_up_ = 0;                // running calls of catch_up()
  bool awaited_term_ = false;          // at the last tick
  bool silenced_ = false;              // at the last two ticks
  int unheard_catch_ups_ = 0;
  std::atomic<bool> out_of_service_ = false;
  TaskGroup tasks_;
};

}  // namespace narad::storage
