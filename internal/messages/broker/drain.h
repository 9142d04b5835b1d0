#pragma once
// This node's side of its own decommission. Once the node learns that it is draining, it refuses
// produce requests and reports how many accepted messages are not yet dispatched. It does the same
// while an operator holds it for a stop, but a hold ends with the process. Owned by the node; runs
// on its event loop.
//
// The leader removes the node on the strength of that report, so the report must stay true across a
// crash. Before the node reports that it refuses, it durably writes the file `draining` in the data
// directory. A process that finds the file refuses from the start, before it has contacted any
// other node. The file names the drain, and is removed once the applied state shows that this drain
// has ended.
//
// A proxy that asks for the node's health is told first: the node refuses, and stops, only once
// such a proxy has had time to send its clients elsewhere.
#include <functional>
#include <string>

#include "internal/cluster/metastore/metastore.h"
#include "internal/core/wire/member_messages.h"
#include "pkg/async/task_group.h"
#include "pkg/base/result.h"

namespace narad::broker {

class Drain {
 public:
  // The generated HAProxy configuration needs 1.25 s to take a node out.
  static constexpr Nanos kProxyGrace = std::chrono::seconds(3);

  // Counts an admitted produce request until it completes. Movable; event loop only.
  class [[nodiscard]] Admitted {
   public:
    Admitted() = default;
    Admitted(Admitted&& other) noexcept : drain_(std::exchange(other.drain_, nullptr)) {}
    Admitted& operator=(Admitted&& other) noexcept {
      release();
      drain_ = std::exchange(other.drain_, nullptr);
      return *this;
    }
    ~Admitted() { release(); }

   private:
    friend class Drain;
    explicit Admitted(Drain* drain) : drain_(drain) { ++drain_->unanswered_; }
    void release() {
      if (Drain* d = std::exchange(drain_, nullptr)) --d->unanswered_;
    }
    Drain* drain_ = nullptr;
  };

  // Returns the number of undispatched records in the ingress WAL, or nullopt if it is not open.
  using Backlog = std::function<std::optional<std::uint64_t>()>;

  // `metastore` must outlive this object, which must outlive every Admitted.
  Drain(Env& env, std::string node_id, metastore::Proposer& metastore, std::string data_dir,
        Backlog backlog);

  // Reads the `draining` file of an earlier process, then follows the metastore. An unreadable file
  // counts as a drain, because refusing too much loses no data.
  Task<void> start();
  Task<void> stop() { return tasks_.stop(); }

  // Admits one produce request. Fails with unavailable during a drain or a hold.
  Result<Admitted> admit();
  // Returns the drain status. The backlog is reported even if the node is not draining.
  wire::DrainStatus status() const;

  // Returns why a proxy must avoid this node. If that is empty, the node goes on accepting for a
  // few seconds, whatever happens.
  std::string answer_proxy();
  // Waits for the end of those seconds.
  Task<void> wait_for_proxies();

 private:
  // Returns why the node refuses, or soon will.
  std::string why_leaving() const;
  bool proxies_know() const { return env_.clock.mono() >= promised_until_; }
  // Returns the id of the stop hold that was granted to this process, or 0.
  RaftIndex hold() const;
  Task<void> follow();
  Task<void> follow_once();
  Task<void> remember(RaftIndex drain_id);
  Task<void> forget();

  Env& env_;
  const std::string node_id_;
  metastore::Proposer& metastore_;
  const std::string path_;
  const Backlog backlog_;
  bool refusing_ = false;
  RaftIndex drain_id_{0};  // the drain that causes the refusal; 0 if the file is unreadable
  bool durable_ = false;   // the file names drain_id_
  bool file_ = false;      // the file may exist
  std::uint64_t unanswered_ = 0;
  Nanos promised_until_{0};
  std::string trouble_;  // the last write error that was logged
  // hold_id_ caches the member's hold as of members_seen_. earlier_hold_ is the hold found at
  // start-up, which was granted to an earlier process.
  mutable RaftIndex members_seen_{0}, hold_id_{0};
  RaftIndex earlier_hold_{0};
  TaskGroup tasks_;
};

}  // namespace narad::broker
