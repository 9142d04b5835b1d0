#include "internal/core/metrics/narad_metrics.h"

namespace narad::metrics {
namespace {

// Histogram buckets. Dashboards depend on these bounds.
const std::vector<double> kRequestSeconds{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10};
const std::vector<double> kWaitSeconds{.001, .01, .1, .5, 1, 5, 10, 30, 60};
const std::vector<double> kDiskSeconds{.0001, .0005, .001, .005, .01, .05, .1, .5, 1};
const std::vector<double> kCallSeconds{.0005, .001, .005, .025, .1, .5, 2.5, 10};
const std::vector<double> kBatchRecords{1, 8, 64, 256, 1024, 4096, 16384};

// first, first*factor, … : `count` of them.
std::vector<double> powers(double first, double factor, int count) {
  std::vector<double> out;
  for (; count > 0; --count, first *= factor) out.push_back(first);
  return out;
}

}  // namespace

std::vector<Family> narad_families() {
  using enum Type;
  std::vector<Family> families;
  const std::vector<std::string_view> tp{"topic", "partition"};
  const auto add = [&](std::string_view name, Type type, std::string_view help,
                       std::vector<std::string_view> labels = {},
                       std::vector<double> buckets = {}) {
    families.push_back(Family{name, type, help, std::move(labels), std::move(buckets)});
  };
  add("narad_http_requests_total", counter, "HTTP requests that this node has responded to.",
      {"route", "method", "status"});
  add("narad_http_request_duration_seconds", histogram,
      "Time from receiving an HTTP request to its response.", {"route", "method", "status"},
      kRequestSeconds);
  add("narad_http_request_bytes_in_total", counter, "Bytes of request bodies.", {"route"});
  add("narad_http_response_bytes_out_total", counter, "Bytes of response bodies.", {"route"});
  add("narad_http_requests_in_flight", gauge, "HTTP requests in progress.");
  add("narad_messages_produced_total", counter, "Records committed to a partition log.", tp);
  add("narad_messages_consumed_total", counter, "Messages returned to consumers.", tp);
  add("narad_bytes_produced_total", counter, "Payload bytes committed to a partition log.", tp);
  add("narad_bytes_consumed_total", counter, "Payload bytes returned to consumers.", tp);
  add("narad_produce_rejections_total", counter,
      "Produce requests that a rule of the topic rejected. The reason is schema, "
      "delayed_child, waiting_limit, topic_full or deduplication_full.",
      {"topic", "reason"});
  add("narad_messages_deduplicated_total", counter,
      "Messages that were not stored because their deduplication id was known.", {"topic"});
  add("narad_ordering_memory_bytes", gauge,
      "Memory in use for deduplication ids (use ids) and for the waiting messages of ordered "
      "topics (use keys).",
      {"use"});
  add("narad_ordering_memory_limit_bytes", gauge,
      "The limits of narad_ordering_memory_bytes, from storage.ordering_memory_bytes.", {"use"});
  add("narad_fair_memory_bytes", gauge,
      "Memory in use for the keys and the waiting messages of fair topics.");
  add("narad_fair_memory_limit_bytes", gauge,
      "The limit of narad_fair_memory_bytes, from storage.fair_memory_bytes.");
  add("narad_fair_unscanned_messages", gauge,
      "Messages of fair topics that take no turns until this node scans their keys. The value "
      "stays above 0 while the memory for fair topics is used up, or while tiered messages have no "
      "consumer.");
  add("narad_ordering_copied_ids_bytes", gauge,
      "Memory for the deduplication ids of messages that are copied to child topics. Those copies "
      "wait once this reaches half of the memory limit for ids.");
  add("narad_consume_wait_seconds", histogram,
      "Duration of consume requests, including the long poll, on the node that the client called. "
      "The outcome is hit, no_wait, timeout or cancelled.",
      {"topic", "outcome"}, kWaitSeconds);
  add("narad_consume_empty_total", counter, "Consume requests that returned no message.",
      {"topic"});
  add("narad_topics_total", gauge, "Topics in the cluster.");
  add("narad_partitions_total", gauge, "Partitions that this node owns and has open.");
  add("narad_open_partition_logs", gauge, "Open partition logs.");
  add("narad_idle_logs_evicted_total", counter, "Partition logs closed because they were idle.");
  add("narad_data_dir_size_bytes", gauge, "Total size of the files in the data directory.");
  add("narad_data_dir_available_bytes", gauge, "Bytes available on the data directory's disk.");
  add("narad_disk_available_bytes", gauge,
      "Bytes available on each disk of this node, and on the volumes of the ingress WAL, the "
      "metastore and single topics if those are separate.",
      {"path"});
  add("narad_disk_total_bytes", gauge, "Size of each volume in narad_disk_available_bytes.",
      {"path"});
  add("narad_partitions_data_missing", gauge,
      "Partitions that this node owns and whose files it cannot find.");
  add("narad_disk_reserve_bytes", gauge, "Space reserved for use when a disk is full.");
  add("narad_cluster_feature_level", gauge,
      "The cluster feature level that this node has applied.");
  add("narad_disk_fault", gauge, "1 for each disk with a fault that keeps new partitions off it.",
      {"path", "fault"});
  add("narad_disk_slow_seconds", gauge,
      "How long the volume of this directory has been slow. A volume is slow while most of its "
      "syncs take more than 100 ms, although it is not busy.",
      {"path"});
  add("narad_disks_missing", gauge,
      "Disks of this node that were missing when it started, or have vanished since.");
  add("narad_topic_bytes", gauge, "Total size of the topic's partitions on this node.", {"topic"});
  add("narad_topic_finished_bytes", gauge,
      "An estimate of the part of narad_topic_bytes that settled messages take. The rest is "
      "unfinished work.",
      {"topic"});
  add("narad_partition_size_bytes", gauge, "Size of the partition's segments.", tp);
  add("narad_segments", gauge, "Segment files of the partition.", tp);
  add("narad_consumer_lag_messages", gauge,
      "Records from the partition's oldest unacked message to its end. This includes those that "
      "are acked ahead.",
      tp);
  add("narad_consumer_dropped_messages", gauge,
      "Unacked records that retention deleted, and that no consumer has skipped yet.", tp);
  add("narad_consumer_expired_messages_total", counter,
      "Unacked records that retention deleted, counted when a consumer skips them.", {"topic"});
  add("narad_data_loss_events_total", counter,
      "Times that this node found stored data to be lost. The kind is partition_log (committed "
      "records were damaged or missing when a log was opened, or no replica could repair them), "
      "ingress_wal (the WAL was missing at the start), restore (the node has less than it told the "
      "other members) or replica (a replicated partition went on without committed records).",
      {"kind"});
  add("narad_event_loop_longest_pause_seconds", gauge,
      "Longest time in the last two minutes that an event loop was late. The loop is broker, or io "
      "for the slowest I/O thread.",
      {"loop"});
  add("narad_oldest_unconsumed_message_age_seconds", gauge,
      "Time since the oldest unacked message was committed or became due; 0 if there is none. "
      "Messages that wait for a delay or a backoff do not count.",
      tp);
  families.back().merge = Family::Merge::max;
  add("narad_retention_used_ratio", gauge,
      "Age of the topic's oldest unacked message that is due, as a share of its retention.",
      {"topic"});
  families.back().merge = Family::Merge::max;
  add("narad_ready_messages", gauge, "Messages that wait for a consumer.", {"topic"});
  add("narad_messages_settled_total", counter,
      "Messages that were acked, dead-lettered, deleted, purged or redriven.", {"topic"});
  add("narad_consumers", gauge,
      "Consumers that have polled the topic through this node in the last five minutes. There is "
      "no series while there are none.",
      {"topic"});
  add("narad_topic_paused", gauge, "1 while the topic is paused; otherwise there is no series.",
      {"topic"});
  add("narad_topic_role", gauge,
      "1 for a topic that may keep messages without having consumers. The role is dead_letter, "
      "parent or replica.",
      {"topic", "role"});
  add("narad_leased_messages", gauge, "Messages that consumers hold.", {"topic"});
  add("narad_delayed_messages", gauge, "Messages that wait for a delay or a backoff.", {"topic"});
  add("narad_inflight_size", gauge, "Messages that are leased to consumers and not yet acked.", tp);
  add("narad_acked_ahead_size", gauge, "Acks held for messages after the oldest unacked message.",
      tp);
  add("narad_ack_extended_total", counter, "Lease extensions granted.", {"topic"});
  add("narad_nack_total", counter, "Messages that consumers gave back with a nack.", {"topic"});
  add("narad_consumer_corrupt_skipped_total", counter, "Unreadable records skipped (lost).", tp);
  add("narad_storage_flush_duration_seconds", histogram, "Time to write a commit to its segment.",
      tp, kDiskSeconds);
  add("narad_storage_flush_bytes_total", counter, "Bytes written to segments.", tp);
  add("narad_storage_fsync_duration_seconds", histogram, "Time to sync a segment to disk.", tp,
      kDiskSeconds);
  add("narad_storage_high_watermark_persist_duration_seconds", histogram,
      "Time to store the high watermark. The outcome is ok or error.",
      {"topic", "partition", "outcome"}, kDiskSeconds);
  add("narad_storage_retention_bytes_deleted_total", counter,
      "Bytes of the segments deleted from the disk. The reason is age (retention), acked (freed "
      "after their messages were settled) or uploaded (now only in the object store).",
      {"topic", "partition", "reason"});
  add("narad_storage_retention_messages_deleted_total", counter,
      "Records deleted from the disk. The reason is age (retention), acked (freed after they were "
      "settled) or uploaded (now only in the object store).",
      {"topic", "partition", "reason"});
  add("narad_storage_retention_run_duration_seconds", histogram,
      "Duration of one retention pass over a partition.", tp, kRequestSeconds);
  const std::vector<double> kBatchBytes = powers(1024, 4, 10);
  const std::vector<double> kMoveSeconds = powers(0.25, 2, 14);
  add("narad_fanout_lag_messages", gauge,
      "Records of the parent's partition that are not yet copied to the child, due or not.",
      {"parent", "child", "partition"});
  add("narad_fanout_committed_total", counter,
      "Records that fan-out has committed to the child, including repeated ones.",
      {"parent", "child"});
  // This counter lacks the usual suffix _total, but its name is public.
  add("narad_fanout_child_dropped_messages", counter,
      "Records that fan-out skipped because they had expired or were unreadable.",
      {"parent", "child"});
  add("narad_fanout_batch_records", histogram, "Records in each fan-out batch.", {}, kBatchRecords);
  add("narad_fanout_batch_bytes", histogram, "Bytes of keys and payloads in each fan-out batch.",
      {}, kBatchBytes);
  add("narad_fanout_due_lag_seconds", gauge,
      "How long the next record for a delay child has been due; 0 if none is.",
      {"parent", "child", "partition"});
  families.back().merge = Family::Merge::max;
  add("narad_moves_inflight", gauge, "Moves in progress whose destination is this node.");
  add("narad_moves_total", counter,
      "Moves that brought a partition to this node. The outcome is completed or force_promoted.",
      {"outcome"});
  add("narad_moves_duration_seconds", histogram,
      "Time from the start of a move to this node until the ownership change, including pauses.",
      {}, kMoveSeconds);
  add("narad_moves_bytes_total", counter, "Bytes that this node has received through moves.");
  add("narad_move_freeze_seconds", histogram,
      "How long a partition was frozen at the end of its move to this node.", {},
      {.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60});
  add("narad_move_bytes_remaining", gauge, "Bytes that a move to this node has yet to copy.", tp);
  add("narad_moves_blocked", gauge, "Blocked moves, by the reason that narad cluster moves shows.",
      {"reason"});
  add("narad_partitions_followed", gauge, "Partitions of which this node is a follower.");
  add("narad_partitions_under_replicated", gauge,
      "Partitions that this node owns and that have fewer replicas in sync than their replication "
      "factor.");
  add("narad_partitions_waiting_for_replicas", gauge,
      "Partitions that this node owns and that refuse commits until more replicas respond.");
  add("narad_partitions_offline", gauge,
      "Replicated partitions in the cluster whose owner is marked dead or has lost its disk, and "
      "that no follower has taken over.");
  add("narad_replication_events_total", counter,
      "Changes of this node's replicas. The event is epoch_begun, handed_over, follower_dropped or "
      "follower_admitted for an owner, and log_cut or log_replaced for a follower.",
      {"event"});
  add("narad_replication_sent_bytes_total", counter, "Bytes of partition logs sent to followers.");
  add("narad_replication_catch_up_bytes_total", counter,
      "The part of narad_replication_sent_bytes_total that went to followers that were not in "
      "sync.");
  add("narad_colocated_child_partitions", gauge,
      "Partitions of child topics that are on the same node as the parent's partition with the "
      "same number. Published by the leader.");
  add("narad_decommission_blocked", gauge,
      "1 for each reason why a draining member cannot leave yet. Published by the leader.",
      {"node", "reason"});
  add("narad_errors_total", counter,
      "Errors by component and kind. Counts HTTP responses with a 5xx status.",
      {"component", "kind"});
  add("narad_boot_duration_seconds", gauge, "Time from process start until the node was ready.");
  add("narad_ingress_backlog_bytes", gauge, "Bytes of ingress WAL segments on disk.");
  add("narad_ingress_append_duration_seconds", histogram,
      "Time to write and sync a group of records to the ingress WAL.", {}, kDiskSeconds);
  add("narad_ingress_refused_total", counter, "Records that the ingress WAL refused.");
  add("narad_mirror_bytes", gauge,
      "Size of the files in which this node mirrors the ingress WALs of other nodes.");
  add("narad_mirror_records", gauge,
      "Records of other nodes that this node holds as a mirror of their ingress WALs.");
  add("narad_mirror_refused_total", counter,
      "Writes that this node refused as a mirror, because it is full, draining or cannot write.");
  add("narad_mirror_dispatched_total", counter,
      "Mirrored records that this node sent to their partitions in place of the node that accepted "
      "them. The partitions skip most of those that they already have.");
  add("narad_mirror_extra_writes_total", counter,
      "Writes that this node sent to a further mirror because one was slow or failed.");
  add("narad_mirror_unconfirmed_records_total", counter,
      "Records in this node's ingress WAL that too few mirrors confirmed. Their producers got "
      "503.");
  add("narad_dispatch_unsettled_records", gauge,
      "Records in the ingress WAL that are not yet committed to their partitions.");
  add("narad_dispatch_rerouted_total", counter,
      "Records sent to another partition of their topic because their own was unavailable.");
  add("narad_possible_duplicates_total", counter,
      "Records that this node may have stored a second time; an upper bound. The cause is mirror "
      "(a takeover, or a replay after a restart), reroute, or retry (a copy to a child, a dead "
      "letter or a redrive had an unknown outcome).",
      {"cause"});
  add("narad_dispatch_discarded_total", counter,
      "Records in the ingress WAL that were discarded because their topic was deleted.");
  add("narad_origin_dropped_total", counter,
      "Entries evicted from the table with which a partition detects repeated commits.", tp);
  add("narad_consume_state_unreadable_total", counter,
      "Stored consumer positions that failed verification, which can cause redelivery.", tp);
  add("narad_partitions_latched", gauge,
      "Partitions that refuse commits because a disk sync failed.");
  add("narad_quarantined_copies", gauge, "Quarantined copies on this node.");
  add("narad_quarantined_bytes", gauge, "Total size of the quarantined copies on this node.");
  add("narad_orphan_topic_dirs", gauge,
      "Topic directories on this node that have no topic.incarnation file.");
  add("narad_clock_trusted", gauge, "1 if the wall clock is trusted for retention, else 0.");
  add("narad_raft_term", gauge, "Current Raft term on this node.");
  add("narad_raft_commit_index", gauge,
      "Index of the last Raft entry that this node knows to be committed.");
  add("narad_raft_applied_index", gauge,
      "Index of the last Raft entry that this node has applied.");
  add("narad_raft_has_leader", gauge, "1 while this node knows a leader, else 0.");
  add("narad_raft_leader_changes_total", counter,
      "Raft terms in which this node has seen a leader.");
  add("narad_raft_append_duration_seconds", histogram,
      "Time to write and sync entries to the Raft log.", {}, kDiskSeconds);
  add("narad_raft_state", gauge,
      "1 for this node's Raft state and 0 for the others: follower, candidate, leader, or shutdown "
      "after a fault.",
      {"state"});
  add("narad_raft_voters", gauge, "Voters in the Raft configuration.");
  add("narad_raft_nonvoters", gauge, "Non-voters in the Raft configuration.");
  add("narad_raft_last_log_index", gauge, "Index of the last entry in this node's Raft log.");
  add("narad_raft_last_contact_seconds", gauge,
      "Time since this node last heard from a leader, or since it started; 0 on the leader.");
  add("narad_raft_fsm_pending", gauge,
      "Committed Raft entries that this node has not applied yet.");
  add("narad_http_tls_cert_not_after_seconds", gauge,
      "Unix time at which the loaded HTTPS certificates expire. The kind is leaf for this node's "
      "certificate, or ca for the first of the other certificates in its chain to expire.",
      {"kind"});
  add("narad_raft_tls_cert_not_after_seconds", gauge,
      "Unix time at which the loaded cluster certificates expire. The kind is leaf for this node's "
      "certificate, or ca for the first CA or intermediate certificate to expire.",
      {"kind"});
  add("narad_metastore_applied_index", gauge,
      "Index of the last Raft entry in the metadata that this node serves.");
  add("narad_metastore_apply_stopped", gauge,
      "1 if a fault has stopped this node's metadata replica until the node is restarted, else 0.");
  add("narad_metastore_apply_stalled", gauge,
      "1 while writes of the Raft log or the state database fail, or a write of the log hangs; "
      "else 0.");
  add("narad_metastore_apply_errors_total", counter,
      "Errors in applying the Raft log. The kind is unsupported for an entry that this release "
      "cannot decode, or storage for a failed write of the state database.",
      {"kind"});
  add("narad_metastore_fsm_bytes", gauge, "Size of the files of the metastore's state database.");
  add("narad_metastore_snapshot_bytes", gauge,
      "Size of the current Raft snapshot; 0 if there is none.");
  add("narad_metastore_snapshot_duration_seconds", gauge,
      "Time that this process took to write its last Raft snapshot.");
  add("narad_metastore_snapshot_failures_total", counter,
      "Raft snapshots that this node could not write.");
  add("narad_cluster_members", gauge, "Members of the cluster by status, which is alive or dead.",
      {"status"});
  add("narad_member_heartbeat_failures", gauge,
      "Heartbeats of this node that have failed since the last one that succeeded.");
  add("narad_member_heartbeat_last_success_timestamp_seconds", gauge,
      "Unix time of this node's last successful heartbeat; 0 before the first and on a node "
      "without peers.");
  add("narad_dead_marking_refused", gauge,
      "1 while the leader has failed to mark a member dead whose heartbeats have timed out, else "
      "0. Published by the leader.");
  add("narad_cluster_rpc_requests_total", counter,
      "Calls from this node to other nodes. The outcome is ok, rejected (4xx), failed (5xx), "
      "timeout, or error (no connection).",
      {"op", "outcome"});
  add("narad_cluster_rpc_request_seconds", histogram,
      "Duration of calls from this node to other nodes.", {"op"}, kCallSeconds);
  add("narad_ingress_wal_failed", gauge,
      "1 while the ingress WAL refuses messages because it cannot be opened or written, else 0.");
  add("narad_ingress_dispatch_backlog_records", gauge,
      "Accepted records that are not yet committed to their partitions, including those that the "
      "dispatcher has not read yet.");
  add("narad_poller_last_success_timestamp_seconds", gauge,
      "Unix time at which a loop that updates gauges started or last finished a round. The loop is "
      "vitals (memory), backlog (partition files), space (free space) or inventory (directories).",
      {"loop"});
  add("narad_auth_verify_queued", gauge, "Password checks of logins that are running or waiting.");
  add("narad_schema_rejections_total", counter,
      "Produce requests that a topic's schema rejected. The reason is malformed (not JSON), depth, "
      "number (out of range), invalid (violates the schema) or too_complex (too expensive to "
      "validate).",
      {"reason"});
  add("narad_schema_validation_seconds", histogram,
      "Time to validate the payloads of one produce request, including the wait for a worker "
      "thread.",
      {}, {.00001, .0001, .001, .01, .1, 1});
  add("narad_schema_validations_in_flight", gauge,
      "Produce requests whose payloads are being validated or are waiting for a worker thread.");
  add("narad_cold_retention_swept_total", counter,
      "Times that retention deleted segments of a closed partition.");
  // The names of these two are public. Retention has no task of its own that could crash or
  // restart.
  add("narad_cold_retention_panics_total", counter,
      "Times that retention failed on a closed partition. The next pass tries again.");
  add("narad_reaper_restarts", gauge,
      "Times since the node started that retention failed on an open partition. The next pass "
      "tries again.");
  add("narad_tiering_remote_bytes", gauge, "Bytes of the partition in the object store.", tp);
  add("narad_tiering_upload_lag_bytes", gauge,
      "Bytes of sealed segments that are not uploaded yet.", tp);
  add("narad_tiering_upload_lag_seconds", gauge,
      "Time since the oldest sealed segment that is not uploaded yet was last written.", tp);
  families.back().merge = Family::Merge::max;
  add("narad_tiering_uploaded_bytes_total", counter,
      "Bytes of objects that were uploaded and read back.");
  add("narad_tiering_fetched_bytes_total", counter,
      "Bytes of segments that were fetched from the object store.");
  add("narad_tiering_cache_bytes", gauge, "Memory that holds or is reserved for fetched records.");
  add("narad_tiering_requests_total", counter,
      "Requests to the object store. A request and its retries count as one.", {"request"});
  add("narad_tiering_request_errors_total", counter,
      "Requests to the object store that failed after their retries. A missing or damaged object "
      "counts as a failed get.",
      {"request"});
  add("narad_dead_letter_messages_total", counter,
      "Messages of the topic that were committed to its dead-letter topic.", {"topic"});
  add("narad_dead_letter_failures_total", counter,
      "Failed attempts to commit messages of the topic to its dead-letter topic. The messages stay "
      "and are retried.",
      {"topic"});
  add("narad_dead_letter_blocked_messages", gauge,
      "Messages on this node that have used up their deliveries and whose last attempt to reach "
      "the dead-letter topic failed.",
      {"topic"});
  add("narad_redriven_messages_total", counter,
      "Messages of the topic that a redrive has moved to another topic.", {"topic"});
  add("process_cpu_seconds_total", counter, "User and system CPU time spent in seconds.");
  add("process_resident_memory_bytes", gauge, "Resident memory size in bytes.");
  add("process_virtual_memory_bytes", gauge, "Virtual memory size in bytes.");
  add("process_open_fds", gauge, "Number of open file descriptors.");
  add("process_max_fds", gauge, "Maximum number of open file descriptors.");
  add("process_start_time_seconds", gauge, "Start time of the process since the Unix epoch.");
  return families;
}

void declare_narad_metrics(Registry& r) {
  for (const Family& family : narad_families()) r.declare(family);
}

void remove_topic(Registry& r, std::string_view topic) {
  for (std::string_view label : {"topic", "parent", "child"}) r.remove_series(label, topic);
}

void set_process_metrics(Registry& r, const ProcessNumbers& n) {
  r.counter("process_cpu_seconds_total").set_total(n.cpu_seconds);
  r.gauge("process_resident_memory_bytes").set(n.resident_bytes);
  r.gauge("process_virtual_memory_bytes").set(n.virtual_bytes);
  r.gauge("process_open_fds").set(n.open_fds);
  r.gauge("process_max_fds").set(n.max_fds);
  r.gauge("process_start_time_seconds").set(n.start_time_seconds);
}

}  // namespace narad::metrics
