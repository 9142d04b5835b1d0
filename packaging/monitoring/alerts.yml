# Prometheus alert rules for Narad. They work with either value of metrics.per_partition.
# Scrape each cluster as a job of its own, with a name that starts with "narad".
# The thresholds are starting points. See docs/operate/monitoring.md.
#
# A rule for single events has three parts, because increase() needs an earlier, lower sample: the counter
# rose, its series is new, or it is above zero in a process that has just started.
groups:
  - name: narad-nodes
    rules:
      - alert: NaradNodeDown
        expr: up{job=~"narad.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradnodedown
      - alert: NaradMetricsStale
        expr: |
          timestamp(narad_poller_last_success_timestamp_seconds) - narad_poller_last_success_timestamp_seconds > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.loop }} gauges of {{ $labels.instance }} are not being updated."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmetricsstale
      - alert: NaradServerErrors
        expr: |
          sum by (job, instance) (rate(narad_http_requests_total{status=~"5..",route=~".*/v1/.*|SQS .*"}[5m]))
          / sum by (job, instance) (rate(narad_http_requests_total{route=~".*/v1/.*|SQS .*"}[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 5% of the API requests to {{ $labels.instance }} fail."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradservererrors
      - alert: NaradEventLoopStalled
        expr: max_over_time(narad_event_loop_longest_pause_seconds[5m]) > 1
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.loop }} loop of {{ $labels.instance }} did not run for {{ $value | humanizeDuration }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradeventloopstalled

  - name: narad-messages
    rules:
      - alert: NaradConsumersBehind
        expr: max by (job, topic) (narad_oldest_unconsumed_message_age_seconds) > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A message of {{ $labels.topic }} has been unacked for {{ $value | humanizeDuration }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradconsumersbehind
      - alert: NaradNoConsumers
        expr: >-
          sum by (job, topic) (narad_ready_messages) > 0
          unless on (job, topic) (narad_consumers or narad_leased_messages > 0 or narad_topic_paused or narad_topic_role)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} messages of {{ $labels.topic }} are ready, and no consumer polls it."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradnoconsumers
      - alert: NaradMessagesExpiringSoon
        expr: max by (job, topic) (narad_retention_used_ratio) > 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "An unacked message of {{ $labels.topic }} has used {{ $value | humanizePercentage }} of its retention."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmessagesexpiringsoon
      - alert: NaradMessagesExpiredUnacked
        expr: |
          sum by (job, topic) (narad_consumer_dropped_messages) > 0
          or ceil(sum by (job, topic) (increase(narad_consumer_expired_messages_total[10m]) > 0
          or (narad_consumer_expired_messages_total > 0 unless narad_consumer_expired_messages_total offset 10m)
          or (narad_consumer_expired_messages_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0)))
        labels:
          severity: critical
        annotations:
          summary: "Retention deleted {{ $value }} unacked message{{ if ne $value 1.0 }}s{{ end }} of {{ $labels.topic }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmessagesexpiredunacked
      - alert: NaradRecordsUnreadable
        expr: |
          sum by (job, instance, topic) (increase(narad_consumer_corrupt_skipped_total[10m]) > 0
          or (narad_consumer_corrupt_skipped_total > 0 unless narad_consumer_corrupt_skipped_total offset 10m)
          or (narad_consumer_corrupt_skipped_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} skipped damaged records of {{ $labels.topic }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradrecordsunreadable
      - alert: NaradDataLost
        expr: |
          increase(narad_data_loss_events_total[10m]) > 0
          or (narad_data_loss_events_total > 0 unless narad_data_loss_events_total offset 10m)
          or (narad_data_loss_events_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0)
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} found that it has lost stored data ({{ $labels.kind }})."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddatalost
      - alert: NaradNewDeadLetters
        expr: |
          sum by (job, topic) (increase(narad_dead_letter_messages_total[10m]) > 0
          or (narad_dead_letter_messages_total > 0 unless narad_dead_letter_messages_total offset 10m)
          or (narad_dead_letter_messages_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: warning
        annotations:
          summary: "Messages of {{ $labels.topic }} went to its dead-letter topic."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradnewdeadletters
      - alert: NaradDeadLettersBlocked
        expr: narad_dead_letter_blocked_messages > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Messages of {{ $labels.topic }} cannot reach its dead-letter topic."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddeadlettersblocked
      - alert: NaradIngressWalFailed
        expr: narad_ingress_wal_failed == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its ingress WAL and refuses messages."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradingresswalfailed
      - alert: NaradDispatchBehind
        # resets() counts the times that the backlog fell.
        expr: |
          narad_ingress_dispatch_backlog_records > 0
          and (min_over_time(narad_ingress_dispatch_backlog_records[5m]) > 10000 or resets(narad_ingress_dispatch_backlog_records[5m]) == 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Messages that {{ $labels.instance }} accepted are not reaching their partitions."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddispatchbehind
      - alert: NaradMessagesRerouted
        expr: |
          increase(narad_dispatch_rerouted_total[10m]) > 0
          or (narad_dispatch_rerouted_total > 0 unless narad_dispatch_rerouted_total offset 10m)
          or (narad_dispatch_rerouted_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0)
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sent messages to another partition than their own."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmessagesrerouted

  - name: narad-disks
    rules:
      - alert: NaradDiskAlmostFull
        expr: narad_disk_available_bytes / narad_disk_total_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddiskalmostfull
      - alert: NaradDiskFault
        expr: narad_disk_fault{fault!="nearly_full"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.instance }} receives no partitions: {{ $labels.fault }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddiskfault
      - alert: NaradDiskSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(narad_storage_fsync_duration_seconds_bucket[5m]))) > 0.5
          or histogram_quantile(0.99, sum by (job, instance, le) (rate(narad_ingress_append_duration_seconds_bucket[5m]))) > 0.5
          or histogram_quantile(0.99, sum by (job, instance, le) (rate(narad_raft_append_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Syncs on {{ $labels.instance }} take more than half a second."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddiskslow
      - alert: NaradPartitionsRefuseCommits
        expr: narad_partitions_latched > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Partitions on {{ $labels.instance }} refuse commits after a failed sync."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradpartitionsrefusecommits
      - alert: NaradDataMissing
        expr: narad_disks_missing > 0 or narad_partitions_data_missing > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is missing a disk or the files of partitions."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddatamissing
      - alert: NaradCopiesQuarantined
        expr: narad_quarantined_copies > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has quarantined copies."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradcopiesquarantined
      - alert: NaradOrphanDirectories
        expr: narad_orphan_topic_dirs > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has topic directories without a topic.incarnation file."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradorphandirectories
      - alert: NaradClockUntrusted
        expr: narad_clock_trusted == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not trust its clock, so nothing expires there."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradclockuntrusted

  - name: narad-cluster
    rules:
      - alert: NaradNoLeader
        expr: narad_raft_has_leader == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot reach a Raft leader."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradnoleader
      - alert: NaradLeaderUnstable
        expr: max by (job) (increase(narad_raft_leader_changes_total[15m])) > 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The Raft leader keeps changing."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradleaderunstable
      - alert: NaradMemberDead
        expr: max by (job) (narad_cluster_members{status="dead"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} {{ if eq $value 1.0 }}member of the cluster is{{ else }}members of the cluster are{{ end }} dead."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmemberdead
      - alert: NaradHeartbeatsFailing
        expr: narad_member_heartbeat_failures > 2
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "No leader acknowledges the heartbeats of {{ $labels.instance }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradheartbeatsfailing
      - alert: NaradMetastoreStopped
        expr: narad_metastore_apply_stopped == 1
        labels:
          severity: critical
        annotations:
          summary: "The metadata replica of {{ $labels.instance }} has stopped."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmetastorestopped
      - alert: NaradMetastoreStalled
        expr: narad_metastore_apply_stalled == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its metastore."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmetastorestalled
      - alert: NaradMetastoreLarge
        expr: narad_metastore_fsm_bytes > 1e9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The metadata on {{ $labels.instance }} takes {{ $value | humanize }}B."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmetastorelarge
      - alert: NaradCertificateExpiring
        expr: narad_raft_tls_cert_not_after_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} certificate that {{ $labels.instance }} uses for cluster traffic has expired or expires within 14 days."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradcertificateexpiring
      - alert: NaradHttpsCertificateExpiring
        expr: narad_http_tls_cert_not_after_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} certificate that {{ $labels.instance }} uses for HTTPS has expired or expires within 14 days."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradhttpscertificateexpiring

  - name: narad-replication
    rules:
      - alert: NaradPartitionsUnderReplicated
        expr: narad_partitions_under_replicated > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Partitions of {{ $labels.instance }} have fewer replicas in sync than their replication factor."
          description: "Run `narad cluster members` to find the replicas that are out of sync. A partition whose topic's replication factor was just raised counts as under-replicated until its move ends; `narad cluster moves` shows the progress."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradpartitionsunderreplicated
      - alert: NaradCommitsWait
        expr: narad_partitions_waiting_for_replicas > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Partitions of {{ $labels.instance }} refuse commits until more replicas respond."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradcommitswait
      - alert: NaradPartitionsOffline
        expr: narad_partitions_offline > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Replicated partitions have no in-sync replica that can take over."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradpartitionsoffline

  - name: narad-moves
    rules:
      - alert: NaradMoveBlocked
        expr: narad_moves_blocked > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A move is blocked with {{ $labels.reason }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmoveblocked
      - alert: NaradMoveStalled
        expr: narad_moves_inflight > 0 and rate(narad_moves_bytes_total[5m]) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The moves to {{ $labels.instance }} receive no data."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradmovestalled
      - alert: NaradPartitionForcePromoted
        expr: |
          sum by (job, instance) (increase(narad_moves_total{outcome="force_promoted"}[10m]) > 0
          or (narad_moves_total{outcome="force_promoted"} > 0 unless narad_moves_total{outcome="force_promoted"} offset 10m)
          or (narad_moves_total{outcome="force_promoted"} > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} took over a partition from a dead node."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradpartitionforcepromoted
      - alert: NaradDecommissionBlocked
        # The first selector has the reasons that need an operator, by their names in both HTTP contracts.
        # The other reasons are normal steps of a drain, and count only while no move copies data.
        expr: |
          max by (job, node) (narad_decommission_blocked{reason=~"dead_owner|owner_dead|min_voters|below_min_voters|no_live_majority|no_healthy_majority|no_receivers?"}) > 0
          or (max by (job, node) (narad_decommission_blocked) > 0 unless on (job) rate(narad_moves_bytes_total[10m]) > 0)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} has been unable to leave for an hour."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddecommissionblocked

  - name: narad-fan-out
    rules:
      - alert: NaradFanoutBehind
        expr: |
          sum by (job, parent, child) (narad_fanout_lag_messages) > 10000
          unless on (job, parent, child) narad_fanout_due_lag_seconds
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.child }} is {{ $value }} records behind {{ $labels.parent }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradfanoutbehind
      - alert: NaradDelayedMessagesLate
        expr: max by (job, parent, child) (narad_fanout_due_lag_seconds) > 30
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Records that are due have not reached {{ $labels.child }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraddelayedmessageslate
      - alert: NaradFanoutDroppedRecords
        expr: |
          sum by (job, parent, child) (increase(narad_fanout_child_dropped_messages[10m]) > 0
          or (narad_fanout_child_dropped_messages > 0 unless narad_fanout_child_dropped_messages offset 10m)
          or (narad_fanout_child_dropped_messages > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.child }} will never get some records of {{ $labels.parent }}."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradfanoutdroppedrecords

  - name: narad-tiering
    rules:
      - alert: NaradUploadsBehind
        # The lag is an age, so it is high at once when an existing topic becomes tiered. That is no
        # fault while the waiting bytes fall.
        expr: |
          max by (job, topic) (narad_tiering_upload_lag_seconds) > 900
          unless sum by (job, topic) (delta(narad_tiering_upload_lag_bytes[10m])) < 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The uploads of {{ $labels.topic }} are {{ $value | humanizeDuration }} behind, so its segments stay on the disks."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naraduploadsbehind
      - alert: NaradStoreRequestsFailing
        expr: sum by (job, instance) (rate(narad_tiering_request_errors_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests of {{ $labels.instance }} to the object store fail."
          runbook_url: file:///usr/share/doc/narad/docs/operate/troubleshooting.md#naradstorerequestsfailing
