// The part of Node that collects why it is not ready, or must not accept messages.
#include <algorithm>
#include <iterator>
#include <utility>

#include "internal/node/node_impl.h"

namespace narad::node {

// Returns why other nodes have taken over this one's partitions; empty if they have not.
std::string Node::Impl::why_out_of_service() const {
  return stalled() ? stalls->why_out_of_service() : why_excluded();
}

// Returns why this node must not serve the consumers of replicated topics; empty if it may.
std::string Node::Impl::why_not_for_consumers() const {
  if (std::string why = why_out_of_service(); !why.empty() || !broker || !plane) return why;
  // The entries that it cannot store may give its partitions to other nodes.
  const auto& heartbeat = plane->membership().heartbeats().last();
  const bool misses_entries = heartbeat && heartbeat->index > metastore->view()->applied &&
                              !metastore->raft_status().trouble.empty();
  if (!stalls || !(misses_entries || stalls->is_unheard()) || !stalls->others_can_serve())
    return {};
  return cat("node ", node_id(),
             misses_entries
                 ? " cannot store the cluster's metadata"
                 : " was slow to store the cluster's metadata, which may not be current");
}

// Returns why this node must not accept messages; empty if it may.
std::string Node::Impl::why_unfit() const {
  // No owner accepts commits from a replaced node, and no decommission would wait for its WAL.
  if (replaced()) return cat("node id ", node_id(), " is now registered to another data directory");
  if (removed) return cat("node ", node_id(), " was removed from its cluster");
  if (std::string why = why_out_of_service(); !why.empty()) return why;
  return storage ? storage->data_dir_lost() : std::string();
}

// Whether the node is starting, and other members may yet correct its time.
bool Node::Impl::awaits_time() {
  if (ready || !plane || envs.clock().is_confirmed()) return false;
  return metastore->view()->members.size() > 1;
}

// A heartbeat's response confirms the time. Otherwise the wait ends when the node becomes ready,
// which notifies the same event.
Task<bool> Node::Impl::await_time(Deadline until) {
  if (!awaits_time()) co_return true;
  Event& changed = plane->membership().heartbeats().changed();
  co_return co_await changed.wait_until(until, [this] { return !awaits_time(); });
}

// Returns the node's time, unless it may differ from that of the other members.
std::optional<UnixMillis> Node::Impl::confirmed_time() {
  if (plane && !envs.clock().is_confirmed() && metastore->view()->members.size() != 1)
    return std::nullopt;
  return envs.clock().wall_millis();
}

void Node::Impl::add_partition_troubles(std::vector<std::string>& troubles) const {
  constexpr std::size_t kAwaitingNamedMax = 3;
  std::size_t awaiting = 0;
  for (const auto& partition : partitions->open_now()) {
    const storage::Standing standing = partition->standing();
    if (standing.blocked) troubles.push_back(cat("leases: ", standing.blocked->text()));
    const TopicPartition& id = partition->id;
    const bool awaits = standing.awaited || (replicas && replicas->awaits_silent_member(id));
    if (awaits && ++awaiting <= kAwaitingNamedMax) {
      troubles.push_back(standing.awaited ? cat("consumers: ", standing.awaited->text())
                                          : cat("consumers: partition ", to_string(id),
                                                " takes no commits: ", replicas->why_waiting(id)));
    }
    if (partition->log->latched()) {
      troubles.push_back(
          cat("partition ", to_string(partition->id), ": ", partition->log->latched_text()));
    }
  }
  if (awaiting > kAwaitingNamedMax)
    troubles.push_back(cat("consumers: ", awaiting, " partitions wait in all"));
}

api::Readiness Node::Impl::readiness() const {
  api::Readiness r;
  const raftnode::Status replica = metastore ? metastore->raft_status() : raftnode::Status();
  r.ready = ready && !shutting_down && !replica.fault && why_unfit().empty();
  r.shutting_down = shutting_down;
  if (storage) r.data_lost = storage->data_dir_lost();
  // A failing replica has no leader or lags behind it however healthy the others are: report it
  // first.
  if (replica.fault) {
    r.waiting_for.push_back(cat("metastore: ", replica.fault->text()));
  } else if (!replica.trouble.empty()) {
    r.waiting_for.push_back("metastore cannot write: " + replica.trouble);
  } else if (replaced()) {
    r.waiting_for.emplace_back(
        "this node id is now registered to another data directory: stop the process that uses the "
        "wrong one");
  } else if (std::string why = why_excluded(); !why.empty()) {
    r.waiting_for.push_back(std::move(why));
  } else if (plane) {
    r.waiting_for = plane->why_not_ready();
  }
  if (!ready && belongs && !cleanup->swept_once()) {
    r.waiting_for.emplace_back("the topic directories on disk have not been checked yet");
  }
  if (!ready && r.waiting_for.empty()) r.waiting_for.emplace_back("start-up has not finished");
  if (ingress) {
    const auto stats = ingress->stats();
    if (stats.state != ingress::State::open && !stats.reason.empty()) {
      r.waiting_for.push_back("ingress: " + stats.reason);
    }
  }
  if (partitions) add_partition_troubles(r.waiting_for);
  if (options.certificates) {
    const UnixMillis now = env.clock.wall_millis();
    r.degraded = monitor::expired_certificates(options.certificates(), now);
    for (auto& text : monitor::https_troubles(options.certificates(), now))
      r.waiting_for.push_back(text);
  }
  if (restore && !restore->trouble().empty()) r.waiting_for.push_back(restore->trouble());
  if (dispatcher) {
    if (auto trouble = dispatcher->trouble(); !trouble.empty()) {
      r.waiting_for.push_back("dispatch: " + trouble);
    }
  }
  if (data) {
    for (const datadir::Disk& disk : data->disks()) {
      if (!disk.missing.empty()) r.waiting_for.push_back("disk: " + disk.missing);
    }
  }
  if (storage) {
    for (std::string& trouble : storage->troubles()) r.waiting_for.push_back(std::move(trouble));
    std::ranges::move(partitions->health().troubles(), std::back_inserter(r.waiting_for));
  }
  if (std::string trouble = cleanup ? cleanup->damaged().trouble() : ""; !trouble.empty())
    r.waiting_for.push_back(std::move(trouble));
  if (relief) std::ranges::move(relief->troubles(), std::back_inserter(r.waiting_for));
  if (!unapplied.empty()) r.waiting_for.push_back("restart: needed for " + unapplied);
  if (tiering) std::ranges::move(tiering->troubles(), std::back_inserter(r.waiting_for));
  return r;
}

}  // namespace narad::node
