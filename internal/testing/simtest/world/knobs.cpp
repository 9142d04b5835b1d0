#include "internal/testing/simtest/world/knobs.h"

#include <algorithm>
#include <iterator>

namespace narad::simtest {

using sim::Rng;
using namespace std::chrono_literals;

std::string host_of(int index) { return cat("n", index); }

namespace {

void set_nodes(Knobs& k, int nodes) {
  k.nodes = nodes;
  k.config.cluster.peers.clear();
  k.config.cluster.initial_members.clear();
  for (int i = 0; i < nodes; ++i) {
    k.config.cluster.peers.push_back({host_of(i), cat(host_of(i), ":7943")});
    k.config.cluster.initial_members.push_back(host_of(i));
  }
}

// What differs when several nodes form a cluster. From a stream of its own: a lone node of the same
// seed draws the same knobs.
void draw_cluster(const sim::Sim& sim, Knobs& k) {
  Rng r = sim.stream("cluster knobs");
  const int nodes = r.below(3) == 0 ? 5 : r.below(4) == 0 ? 4 : 3;
  // At 50 ms, simulating the heartbeats alone costs more than the workload.
  k.config.timing.raft_tick = std::chrono::milliseconds(r.below(10) == 0 ? 50 : 500);
  k.config.cluster.addr = ":7943";
  k.config.cluster.secret = "the secret of the simulation";
  set_nodes(k, nodes);
}

// Moves need minutes by default, a run has one: everything they wait for is shorter. From a stream
// of its own again.
void draw_moves(const sim::Sim& sim, Knobs& k) {
  Rng r = sim.stream("move knobs");
  k.moves = true;
  Config::Timing& timing = k.config.timing;
  timing.dead_after = r.below(4) == 0 ? Nanos(12s) : Nanos(6s);
  timing.heartbeat = timing.dead_after / 6;
  timing.move_tick = r.below(2) == 0 ? Nanos(200ms) : Nanos(1s);
  timing.freeze_ttl = r.below(3) == 0 ? Nanos(8s) : Nanos(2s);
  // Slower ones (2,000 a second, seed 11) get there too, but not within the time that a run waits.
  const std::int64_t rates[] = {0, 0, 20'000, 100'000};
  k.config.moves.max_bytes_per_second = rates[r.below(std::size(rates))];
  k.pauses_moves = sim.stream("brake knobs").below(3) == 0;
}

// Elections and moves within seconds; fewer clusters of five, which cost twice as much as three.
void quicken(const sim::Sim& sim, Knobs& k) {
  Rng r = sim.stream("quick knobs");
  k.quick = true;
  Config::Timing& timing = k.config.timing;
  timing.raft_tick = std::chrono::milliseconds(r.below(10) == 0 ? 50 : 125);
  timing.join_retry /= 4;
  if (k.nodes == 5 && r.below(2) == 0) set_nodes(k, 3);
  if (!k.moves) return;
  // A dead owner is replaced after five times that: in half of them before the run is over.
  timing.dead_after /= r.below(2) == 0 ? 3 : 6;
  timing.heartbeat = timing.dead_after / 4;  // two in a lease: they are much of what a seed costs
  timing.freeze_ttl /= 4;
  if (timing.move_tick > Nanos(200ms)) timing.move_tick = 300ms;
}

}  // namespace

Knobs draw_knobs(const sim::Sim& sim, bool cluster, bool moves, bool quick, int nodes) {
  Rng r = sim.stream("knobs");
  Knobs k;
  k.config.http.addr = ":7942";
  k.config.topic.default_retention_age_ms = 604'800'000;
  const auto pick = [&](std::initializer_list<std::uint64_t> from) {
    return *(from.begin() + static_cast<std::ptrdiff_t>(r.below(from.size())));
  };
  k.log.segment_bytes = pick({4096, 8192, 65536, 1u << 20});
  k.log.frame_raw_bytes = static_cast<std::size_t>(pick({2048, 16384, 1u << 20}));
  if (r.below(4) == 0) k.log.compression.codec = seglog::Codec::zstd;
  k.ingress.segment_bytes_max = pick({8192, 65536, 1u << 20});
  k.ingress.preallocate_bytes = pick({0, 4096, 65536});
  k.ingress.group_bytes_max = pick({4096, 65536, 1u << 20});
  k.ingress.memory_bytes_max = pick({4096, 65536, 8u << 20});
  k.dispatch.plan.batch_records_max = static_cast<std::size_t>(pick({1, 7, 100, 10000}));
  k.dispatch.plan.batch_bytes_max = pick({1000, 20000, 1u << 20});
  k.dispatch.plan.loaded_bytes_max = pick({10000, 1u << 20});
  // A simulated turn of the loop takes no time. This makes it look busy, so partitions rest.
  if (Rng pace = sim.stream("pace"); pace.below(2) == 0) {
    k.dispatch.plan.idle_turn = -1ms;
    k.dispatch.plan.round_partitions_min = pace.below(2) == 0 ? 1 : 16;
  }
  k.reroutes = r.below(5) == 0;
  k.config.timing.dispatch_grace = k.reroutes ? Nanos(3s) : Nanos(1h);
  k.config.timing.dispatch_retry = std::chrono::milliseconds(pick({50, 300, 1000}));
  k.config.timing.ingress_retry = std::chrono::milliseconds(pick({100, 1000}));
  k.config.timing.retention_check = std::chrono::seconds(pick({3, 10, 60}));
  k.config.storage.cold_retention_walk_ms = 1;  // every check includes the closed partitions
  k.config.timing.idle_check = std::chrono::seconds(pick({2, 10, 60}));
  k.config.storage.idle_log_eviction_ms = static_cast<std::int64_t>(pick({0, 1500, 60000}));
  k.config.storage.data_dir = "/data";
  k.producers = static_cast<std::uint32_t>(r.range(1, 4));
  k.consumers = static_cast<std::uint32_t>(r.range(1, 3));
  k.message_bytes_max = static_cast<std::size_t>(pick({20, 200, 3000}));
  if (cluster) draw_cluster(sim, k);
  if (moves) draw_moves(sim, k);
  if (quick) quicken(sim, k);
  if (nodes > 0) set_nodes(k, nodes);
  k.text = cat("segment ", k.log.segment_bytes, ", frame ", k.log.frame_raw_bytes, ", wal segment ",
               k.ingress.segment_bytes_max, ", batch ", k.dispatch.plan.batch_records_max,
               ", message ", k.message_bytes_max, ", producers ", k.producers, ", consumers ",
               k.consumers, k.reroutes ? ", reroutes" : "",
               k.nodes > 1 ? cat(", nodes ", k.nodes) : "", k.moves ? ", moves" : "",
               k.pauses_moves ? ", move pauses" : "", k.quick ? ", quick" : "");
  return k;
}

Knobs draw_member_knobs(const sim::Sim& sim) {
  Knobs k = draw_knobs(sim, true, true, true);
  set_nodes(k, k.nodes + 1);
  k.config.cluster.initial_members.pop_back();
  k.joiner = true;
  k.text += ", one more joins";
  return k;
}

Knobs draw_load_knobs(const sim::Sim& sim) {
  Knobs k = draw_knobs(sim, true, true);
  Rng r = sim.stream("load knobs");
  set_nodes(k, 4);
  k.under_load = true;
  Config::Timing& timing = k.config.timing;
  // A dead owner is replaced after five times dead_after, by clocks that may be slow: within a run.
  timing.raft_tick = 100ms;
  timing.dead_after = 3s;
  timing.heartbeat = timing.dead_after / 6;
  timing.move_tick = 200ms;
  timing.freeze_ttl = r.below(3) == 0 ? Nanos(2s) : Nanos(1s);  // shorter than a lease, or longer
  timing.dispatch_grace = 1h;
  timing.dispatch_retry = r.below(2) == 0 ? Nanos(50ms) : Nanos(300ms);
  k.reroutes = false;
  k.dispatch.plan.batch_records_max = std::max<std::size_t>(7, k.dispatch.plan.batch_records_max);
  k.producers = static_cast<std::uint32_t>(r.range(1, 2));
  k.consumers = 1;
  k.message_bytes_max = r.below(2) == 0 ? 20 : 200;
  k.slow_disk_max = r.below(2) == 0 ? Nanos(0) : Nanos(40ms);
  k.text = cat("under load; segment ", k.log.segment_bytes, ", batch ",
               k.dispatch.plan.batch_records_max, ", message ", k.message_bytes_max, ", producers ",
               k.producers, ", freeze ", format_duration(timing.freeze_ttl), ", rate ",
               k.config.moves.max_bytes_per_second, ", slow disks ",
               format_duration(k.slow_disk_max), k.pauses_moves ? ", move pauses" : "");
  return k;
}

Knobs draw_recovery_knobs(const sim::Sim& sim) {
  Knobs k = draw_knobs(sim, true, true, true);
  k.recovery = k.resets = true;
  k.pauses_moves = false;
  k.log.segment_bytes = 4096;
  k.log.frame_raw_bytes = 2048;
  k.message_bytes_max = 600;
  k.producers = std::min<std::uint32_t>(k.producers, 2);
  k.consumers = 1;
  k.text = cat("recovery; nodes ", k.nodes, ", producers ", k.producers, ", batch ",
               k.dispatch.plan.batch_records_max, ", dead after ",
               format_duration(k.config.timing.dead_after), k.reroutes ? ", reroutes" : "");
  return k;
}

Knobs draw_fanout_knobs(const sim::Sim& sim) {
  Rng r = sim.stream("fan-out knobs");
  Knobs k = draw_knobs(sim, true, true, true, r.below(4) == 0 ? 4 : 3);
  k.fanout = k.resets = true;
  k.pauses_moves = false;
  k.log.segment_bytes = 4096;
  k.log.frame_raw_bytes = 2048;
  k.message_bytes_max = r.below(2) == 0 ? 100 : 600;
  k.keys = 5;
  k.producers = std::min<std::uint32_t>(k.producers, 2);
  k.consumers = 1;
  k.dispatch.plan.batch_records_max = std::max<std::size_t>(7, k.dispatch.plan.batch_records_max);
  k.config.timing.retention_check = 1s;
  // A dead owner is replaced after five times this, which leaves time to produce to its successor.
  k.config.timing.dead_after = 1s;
  k.config.timing.heartbeat = 250ms;
  Config::Fanout& fanout = k.config.fanout;
  const std::uint32_t batches[] = {3, 20, 4096}, lingers[] = {0, 25, 300};
  fanout.max_batch_records = batches[r.below(std::size(batches))];
  if (r.below(4) == 0) fanout.max_batch_bytes = 1000;
  fanout.linger_ms = lingers[r.below(std::size(lingers))];
  k.text = cat("fan-out; nodes ", k.nodes, ", producers ", k.producers, ", batch ",
               fanout.max_batch_records, " records or ", fanout.max_batch_bytes, " bytes, linger ",
               fanout.linger_ms, " ms", k.reroutes ? ", reroutes" : "");
  return k;
}

Knobs draw_replication_knobs(const sim::Sim& sim, const sim::Plan& plan) {
  Rng r = sim.stream("replication knobs");
  Knobs k = draw_knobs(sim, true, false, true, static_cast<int>(plan.option("nodes", 3)));
  k.replication_factor = static_cast<std::uint32_t>(plan.option("factor", 3));
  k.min_in_sync = static_cast<std::uint32_t>(plan.option("min_in_sync", 2));
  k.volume = plan.option("volume", 0) != 0;
  k.log.segment_bytes = r.below(2) == 0 ? 4096 : 8192;
  k.log.frame_raw_bytes = 2048;
  k.message_bytes_max = r.below(2) == 0 ? 100 : 600;
  k.producers = std::min<std::uint32_t>(k.producers, 2);
  k.consumers = 1;
  k.dispatch.plan.batch_records_max = std::max<std::size_t>(7, k.dispatch.plan.batch_records_max);
  k.slow_disk_max = r.below(2) == 0 ? Nanos(0) : Nanos(40ms);
  k.config.moves.max_bytes_per_second = r.below(3) == 0 ? 50'000 : 0;
  k.config.replication.failover_after = r.below(2) == 0 ? Nanos(700ms) : Nanos(1'500ms);
  Config::Timing& timing = k.config.timing;
  timing.retention_check = 1s;
  (void)r.below(2);  // the stored plans and the listed seeds depend on the positions of later draws
  timing.dead_after = plan.option("dead_marks", 0) != 0 ? Nanos(2s) : Nanos(60s);
  timing.heartbeat = 500ms;
  // A partition that still has one copy must not lose records to a force-promote.
  k.config.moves.force_promote_after = 1h;
  k.config.replication.return_after = r.below(2) == 0 ? Nanos(0) : Nanos(1s);
  k.config.replication.replace_after = r.below(3) == 0 ? Nanos(0) : Nanos(2s);
  // Only batches of the real sizes can fill a link.
  if (plan.option("link_rate", 0) != 0) {
    k.log = {};
    k.log.segment_bytes = 1u << 20;
    k.ingress = {};
    k.dispatch = {};
  }
  // An owner that responds slowly misses turns.
  if (plan.option("fair_workers", 0) != 0) k.slow_disk_max = Nanos(0);
  if (plan.option("lasting", 0) != 0) {
    const Config defaults;
    k.config.replication = defaults.replication;
    if (plan.option("quick_return", 0) != 0) k.config.replication.return_after = 2s;
    k.config.moves.max_bytes_per_second = 0;
    timing.raft_tick = defaults.timing.raft_tick;
    timing.dispatch_retry = defaults.timing.dispatch_retry;
    timing.dispatch_grace = defaults.timing.dispatch_grace;
    k.reroutes = true;
    k.slow_disk_max = Nanos(0);
    if (plan.option("dead_marks", 0) != 0) k.config.replication.replace_after = 2s;
  }
  k.text = cat("replication; segment ", k.log.segment_bytes, ", producers ", k.producers,
               ", failover after ", format_duration(k.config.replication.failover_after),
               ", return after ", format_duration(k.config.replication.return_after),
               ", replace after ", format_duration(k.config.replication.replace_after),
               ", catch-up rate ", k.config.moves.max_bytes_per_second, ", idle logs close after ",
               k.config.storage.idle_log_eviction_ms, " ms", k.reroutes ? ", reroutes" : "");
  return k;
}

Knobs walk_knobs(const sim::Sim& sim) {
  Knobs k = draw_load_knobs(sim);
  set_nodes(k, 3);
  k.log.segment_bytes = 4096;
  k.log.frame_raw_bytes = 2048;
  k.config.timing.raft_tick = 200ms;
  k.config.timing.freeze_ttl = 1s;
  k.config.timing.dispatch_retry = 300ms;
  k.config.moves.max_bytes_per_second = 0;
  k.pauses_moves = false;
  k.producers = 1;
  k.message_bytes_max = 200;
  k.slow_disk_max = Nanos(0);
  k.text = "one move, step by step";
  return k;
}

Knobs script_knobs() {
  Knobs k;
  k.log.segment_bytes = 4096;
  k.log.frame_raw_bytes = 2048;
  k.ingress.segment_bytes_max = 8192;
  k.ingress.preallocate_bytes = 4096;
  k.config.timing.dispatch_grace = Nanos(1h);
  k.config.timing.retention_check = Nanos(1s);
  k.config.storage.cold_retention_walk_ms = 1;
  k.config.storage.data_dir = "/data";
  k.text = "scripted";
  return k;
}

}  // namespace narad::simtest
