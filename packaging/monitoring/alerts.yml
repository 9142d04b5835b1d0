# Prometheus alert rules for Narad. They work with either value of metrics.per_partition.
# Scrape each cluster as a job of its own, with a name that starts with "narad".
# The thresholds are starting points. See docs/operate/monitoring.md.
#
# The page docs/alerts.md is generated from these rules. It shows each rule's summary and description, and
# the links in its "See:" comments, which are relative to docs/.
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
          description: >-
            The node's other alerts cannot fire. Check that it runs, and read its log. Then check the scrape address and
            any login.
          # See: [Start failures](operate/troubleshooting.md#start-failures)
          # See: [Scraping](operate/monitoring.md#scraping)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradnodedown
      - alert: NaradMetricsStale
        expr: |
          timestamp(narad_poller_last_success_timestamp_seconds) - narad_poller_last_success_timestamp_seconds > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.loop }} gauges of {{ $labels.instance }} are not being updated."
          description: >-
            If the loop is backlog, space or inventory, a disk hangs or a directory is unreadable. If all loops are
            named, the node's clock is behind that of Prometheus.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmetricsstale
      - alert: NaradServerErrors
        expr: |
          sum by (job, instance) (rate(narad_http_requests_total{status=~"5..",route=~".*/v1/.*|SQS .*"}[5m]))
          / sum by (job, instance) (rate(narad_http_requests_total{route=~".*/v1/.*|SQS .*"}[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 5% of the API requests to {{ $labels.instance }} fail."
          description: >-
            The route and status labels of narad_http_requests_total show which requests fail. For 503, read /readyz and
            run `narad cluster members`. For 500, search the log for `request failed`.
          # See: [Readiness reasons](operate/troubleshooting.md#readiness-reasons)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradservererrors
      - alert: NaradEventLoopStalled
        expr: max_over_time(narad_event_loop_longest_pause_seconds[5m]) > 1
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.loop }} loop of {{ $labels.instance }} did not run for {{ $value | humanizeDuration }}."
          description: >-
            Check whether the machine was suspended, is swapping, or has used up its CPU quota. If not, report a bug,
            with the requests of that time.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradeventloopstalled

  - name: narad-messages
    rules:
      - alert: NaradConsumersBehind
        expr: max by (job, topic) (narad_oldest_unconsumed_message_age_seconds) > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A message of {{ $labels.topic }} has been unacked for {{ $value | humanizeDuration }}."
          description: >-
            Run `narad topic info TOPIC`. If in_flight is 0, start the consumers. If the backlog grows, add consumers.
            If one committed_offset does not move, a message keeps failing: set a dead-letter topic.
            If the topic is meant to have no consumers, give it a retention, or --fanout-only if it is a parent.
            Otherwise it grows until the disks are full.
          # See: [Retries](retries.md)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradconsumersbehind
      - alert: NaradNoConsumers
        expr: >-
          sum by (job, topic) (narad_ready_messages) > 0
          unless on (job, topic) (narad_consumers or narad_leased_messages > 0 or narad_topic_paused or narad_topic_role)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} messages of {{ $labels.topic }} are ready, and no consumer polls it."
          description: >-
            Start the consumers, and check their logins and grants: a refused request is not a poll. The alert ignores
            topics with leased messages, paused topics, dead-letter topics, parents and replica topics.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradnoconsumers
      - alert: NaradMessagesExpiringSoon
        expr: max by (job, topic) (narad_retention_used_ratio) > 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "An unacked message of {{ $labels.topic }} has used {{ $value | humanizePercentage }} of its retention."
          description: >-
            Fix the consumers, or gain time with `narad topic edit TOPIC --retention DURATION`. `narad cluster doctor`
            shows when the first message expires.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmessagesexpiringsoon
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
          description: >-
            Raise the retention to keep the rest, and fix the consumers. The alert ends ten minutes after a consumer has
            skipped the deleted messages.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmessagesexpiredunacked
      - alert: NaradRecordsUnreadable
        expr: |
          sum by (job, instance, topic) (increase(narad_consumer_corrupt_skipped_total[10m]) > 0
          or (narad_consumer_corrupt_skipped_total > 0 unless narad_consumer_corrupt_skipped_total offset 10m)
          or (narad_consumer_corrupt_skipped_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} skipped damaged records of {{ $labels.topic }}."
          description: >-
            Run `narad fsck` to find the damaged file. Restore it, or accept the loss.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradrecordsunreadable
      - alert: NaradDataLost
        expr: |
          increase(narad_data_loss_events_total[10m]) > 0
          or (narad_data_loss_events_total > 0 unless narad_data_loss_events_total offset 10m)
          or (narad_data_loss_events_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0)
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} found that it has lost stored data ({{ $labels.kind }})."
          description: >-
            An error in the node's log says what is lost. The alert ends after ten minutes.
          # See: [Partition logs](log-messages.md#partition-logs)
          # See: [Replicas](log-messages.md#replicas)
          # See: [Restored nodes](log-messages.md#restored-nodes)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddatalost
      - alert: NaradNewDeadLetters
        expr: |
          sum by (job, topic) (increase(narad_dead_letter_messages_total[10m]) > 0
          or (narad_dead_letter_messages_total > 0 unless narad_dead_letter_messages_total offset 10m)
          or (narad_dead_letter_messages_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: warning
        annotations:
          summary: "Messages of {{ $labels.topic }} went to its dead-letter topic."
          description: >-
            They used up their deliveries, or were rejected. `narad topic info TOPIC` names the dead-letter topic, and
            `narad topic causes` counts its messages by cause. Fix the cause, and redrive or purge the messages before
            they expire. The alert ends ten minutes after the last new dead letter, even if the messages remain.
          # See: [Sending messages back](retries.md#sending-messages-back)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradnewdeadletters
      - alert: NaradDeadLettersBlocked
        expr: narad_dead_letter_blocked_messages > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Messages of {{ $labels.topic }} cannot reach its dead-letter topic."
          description: >-
            The messages are kept. The log of the partition's owner gives the cause.
          # See: [When the dead-letter topic cannot take a message](retries.md#when-the-dead-letter-topic-cannot-take-a-message)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddeadlettersblocked
      - alert: NaradTopicFull
        expr: |
          sum by (job, topic) (increase(narad_produce_rejections_total{reason="topic_full"}[10m]) > 0
          or (narad_produce_rejections_total{reason="topic_full"} > 0 unless narad_produce_rejections_total offset 10m)
          or (narad_produce_rejections_total{reason="topic_full"} > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.topic }} is full, and has refused producers."
          description: >-
            It has reached max_backlog_messages or max_size_bytes. Add consumers, or raise the limit. The alert ends
            ten minutes after the last refusal.
          # See: [A full topic](work-queue.md#a-full-topic)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradtopicfull
      - alert: NaradDeduplicationIdsFilling
        expr: >-
          narad_ordering_memory_bytes{use="ids"} > ignoring (use) 0.8 * narad_ordering_memory_limit_bytes{use="ids"}
          or narad_ordering_copied_ids_bytes > ignoring (use) 0.4 * narad_ordering_memory_limit_bytes{use="ids"}
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is near its limit on deduplication ids."
          description: >-
            The ids use over 80 % of their memory. Copies to child topics may use only half of that memory, so the alert
            also fires at 80 % of that half. At the limit, produces get 503, or copies wait. Shorten
            deduplication_window_ms, or raise storage.ordering_memory_bytes.
          # See: [Limits of order and deduplication](ordering.md#limits)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddeduplicationidsfilling
      - alert: NaradIngressWalFailed
        expr: narad_ingress_wal_failed == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its ingress WAL and refuses messages."
          description: >-
            The node's /readyz gives the error.
          # See: [Ingress WAL and dispatch](log-messages.md#ingress-wal-and-dispatch)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradingresswalfailed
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
          description: >-
            They are safe in its ingress WAL. Its /readyz names the partition, whose owner is down, full or slow.
            Producers get 503 once that partition's messages fill half of ingress.max_backlog_bytes, or of the WAL's
            disk space.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddispatchbehind
      - alert: NaradMessagesRerouted
        expr: |
          increase(narad_dispatch_rerouted_total[10m]) > 0
          or (narad_dispatch_rerouted_total > 0 unless narad_dispatch_rerouted_total offset 10m)
          or (narad_dispatch_rerouted_total > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0)
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sent messages to another partition than their own."
          description: >-
            A partition was unavailable. Find its owner with `narad cluster members`.
          # See: [Order](guarantees.md#order)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmessagesrerouted

  - name: narad-disks
    rules:
      - alert: NaradDiskAlmostFull
        expr: narad_disk_available_bytes / narad_disk_total_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
          description: >-
            Free space, or add a node. The path may be a directory on its own volume, such as the ingress WAL.
          # See: [A full disk](operate/disks.md#a-full-disk)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddiskalmostfull
      - alert: NaradDiskFault
        expr: narad_disk_fault{fault!="nearly_full"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.instance }} receives no partitions: {{ $labels.fault }}."
          description: >-
            The disk receives partitions again when the fault ends.
          # See: [Disk faults](operate/disks.md#disk-faults)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddiskfault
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
          description: >-
            Every write waits for a sync. Check the disk's health and its other load. If moves are running, lower the
            throttle.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddiskslow
      - alert: NaradMostSyncsSlow
        expr: narad_disk_slow_seconds >= 30
        labels:
          severity: warning
        annotations:
          summary: "Most syncs in {{ $labels.path }} on {{ $labels.instance }} take more than 100 ms."
          description: >-
            Commits wait for every in-sync replica, so this slows each partition that has a replica there. The node is
            writing little, so check whether the volume is throttled or failing, and what else uses it.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmostsyncsslow
      - alert: NaradPartitionsRefuseCommits
        expr: narad_partitions_latched > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Partitions on {{ $labels.instance }} refuse commits after a failed sync."
          description: >-
            The node's /readyz names them. Look up `partition takes no commits`.
          # See: [Partition logs](log-messages.md#partition-logs)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradpartitionsrefusecommits
      - alert: NaradDataMissing
        expr: narad_disks_missing > 0 or narad_partitions_data_missing > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is missing a disk or the files of partitions."
          description: >-
            The node's /readyz names them.
          # See: [Missing data](operate/disks.md#missing-data)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddatamissing
      - alert: NaradCopiesQuarantined
        expr: narad_quarantined_copies > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has quarantined copies."
          description: >-
            Run `narad cluster quarantine`. The alert ends when the copies are removed.
          # See: [Quarantine](operate/recovery.md#a-copy-is-quarantined)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradcopiesquarantined
      - alert: NaradOrphanDirectories
        expr: narad_orphan_topic_dirs > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has topic directories without a topic.incarnation file."
          description: >-
            The file was lost, or another program created the directory. Find out which before you restart the node. A
            restart quarantines the directory, or reports it as damaged if the node owns messages in it.
          # See: [Disks and directories](log-messages.md#disks-and-directories)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradorphandirectories
      - alert: NaradClockUntrusted
        expr: narad_clock_trusted == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not trust its clock, so nothing expires there."
          description: >-
            Check NTP, and correct the clock.
          # See: [Clocks](operate/troubleshooting.md#clocks)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradclockuntrusted

  - name: narad-cluster
    rules:
      - alert: NaradNoLeader
        expr: narad_raft_has_leader == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot reach a Raft leader."
          description: >-
            Start the nodes that are down, or repair the network. Recover the quorum only if a majority is permanently
            lost.
          # See: [Recover from a lost quorum](operate/recovery.md#the-quorum-is-lost)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradnoleader
      - alert: NaradLeaderUnstable
        expr: max by (job) (increase(narad_raft_leader_changes_total[15m])) > 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The Raft leader keeps changing."
          description: >-
            This is normal during a rolling restart. Otherwise check narad_raft_append_duration_seconds on each node for
            a slow disk, and then the network.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradleaderunstable
      - alert: NaradMemberDead
        expr: max by (job) (narad_cluster_members{status="dead"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} {{ if eq $value 1.0 }}member of the cluster is{{ else }}members of the cluster are{{ end }} dead."
          description: >-
            Find them with `narad cluster members`, and start them with their disks.
          # See: [Recovery](operate/recovery.md)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmemberdead
      - alert: NaradHeartbeatsFailing
        expr: narad_member_heartbeat_failures > 2
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "No leader acknowledges the heartbeats of {{ $labels.instance }}."
          description: >-
            If the cluster has a leader, the heartbeat entry of the node's /readyz gives the cause.
          # See: [Members and connections](log-messages.md#members-and-connections)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradheartbeatsfailing
      - alert: NaradMetastoreStopped
        expr: narad_metastore_apply_stopped == 1
        labels:
          severity: critical
        annotations:
          summary: "The metadata replica of {{ $labels.instance }} has stopped."
          description: >-
            Stop the node, and look up `metadata replica has stopped`.
          # See: [Metastore](log-messages.md#metastore)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmetastorestopped
      - alert: NaradMetastoreStalled
        expr: narad_metastore_apply_stalled == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its metastore."
          description: >-
            Check the disk of the data directory. The node recovers when the disk takes writes again.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmetastorestalled
      - alert: NaradMetastoreLarge
        expr: narad_metastore_fsm_bytes > 1e9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The metadata on {{ $labels.instance }} takes {{ $value | humanize }}B."
          description: >-
            Every node holds it in memory, and a joining node receives all of it. Delete unused topics, users and
            schemas, and look for a client that keeps creating them.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmetastorelarge
      - alert: NaradCertificateExpiring
        expr: narad_raft_tls_cert_not_after_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} certificate that {{ $labels.instance }} uses for cluster traffic has expired or expires within 14 days."
          description: >-
            Nodes cannot connect with an expired certificate. Renew it. For the kind ca, also remove unused CAs from
            security.cluster_tls_ca_file.
          # See: [Renew certificates](operate/security.md#renew-certificates)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradcertificateexpiring
      - alert: NaradHttpsCertificateExpiring
        expr: narad_http_tls_cert_not_after_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} certificate that {{ $labels.instance }} uses for HTTPS has expired or expires within 14 days."
          description: >-
            Renew it. For the kind ca, replace or remove the certificate in http.tls_cert_file that the log names.
          # See: [Renew certificates](operate/security.md#renew-certificates)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradhttpscertificateexpiring

  - name: narad-replication
    rules:
      - alert: NaradPartitionsUnderReplicated
        expr: narad_partitions_under_replicated > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Partitions of {{ $labels.instance }} have fewer replicas in sync than their replication factor."
          description: >-
            Start the node that `narad cluster members` shows as out of sync. That node is catching up if
            narad_replication_catch_up_bytes_total rises. Stop no other node meanwhile. Raising a replication factor
            also fires this alert until the moves end; `narad cluster moves` shows their progress.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradpartitionsunderreplicated
      - alert: NaradCommitsWait
        expr: narad_partitions_waiting_for_replicas > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Partitions of {{ $labels.instance }} refuse commits until more replicas respond."
          description: >-
            `narad cluster explain TOPIC PARTITION` names the missing replicas.
          # See: [When a partition waits](operate/recovery.md#a-partition-waits)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradcommitswait
      - alert: NaradPartitionsOffline
        expr: narad_partitions_offline > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Replicated partitions have no in-sync replica that can take over."
          description: >-
            Start a node that was in sync. If all are lost for good, promote a replica.
          # See: [Promote a replica](operate/recovery.md#a-partition-waits)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradpartitionsoffline

  - name: narad-moves
    rules:
      - alert: NaradMoveBlocked
        expr: narad_moves_blocked > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A move is blocked with {{ $labels.reason }}."
          description: >-
            Look up the reason before you abort the move.
          # See: [Blocked moves](operate/troubleshooting.md#blocked-moves)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmoveblocked
      - alert: NaradMoveStalled
        expr: narad_moves_inflight > 0 and rate(narad_moves_bytes_total[5m]) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The moves to {{ $labels.instance }} receive no data."
          description: >-
            Look for a pause or an error in `narad cluster moves --detail`.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmovestalled
      - alert: NaradPartitionForcePromoted
        expr: |
          sum by (job, instance) (increase(narad_moves_total{outcome="force_promoted"}[10m]) > 0
          or (narad_moves_total{outcome="force_promoted"} > 0 unless narad_moves_total{outcome="force_promoted"} offset 10m)
          or (narad_moves_total{outcome="force_promoted"} > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} took over a partition from a dead node."
          description: >-
            The last records may exist only on that node's disk. Start it, and salvage its copy.
          # See: [Quarantine](operate/recovery.md#a-copy-is-quarantined)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradpartitionforcepromoted
      - alert: NaradDecommissionBlocked
        # The first selector has the reasons that need an operator.
        # The other reasons are normal steps of a drain, and count only while no move copies data.
        expr: |
          max by (job, node) (narad_decommission_blocked{reason=~"owner_dead|below_min_voters|no_healthy_majority|no_receivers"}) > 0
          or (max by (job, node) (narad_decommission_blocked) > 0 unless on (job) rate(narad_moves_bytes_total[10m]) > 0)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} has been unable to leave for an hour."
          description: >-
            Either the drain needs an operator's help, or no move is copying data. A drain that is only slow does not
            fire this alert. `narad cluster members` shows what the drain waits for.
          # See: [Remove a node](operate/nodes.md#remove-a-node)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddecommissionblocked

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
          description: >-
            Only the parent has those records. Search the log of the parent's owner for `fan-out is stalled`. If
            narad_fanout_batch_records or narad_fanout_batch_bytes stays at its limit, raise fanout.max_batch_records or
            fanout.max_batch_bytes.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradfanoutbehind
      - alert: NaradDelayedMessagesLate
        expr: max by (job, parent, child) (narad_fanout_due_lag_seconds) > 30
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Records that are due have not reached {{ $labels.child }}."
          description: >-
            Search the log of the parent's owner for `fan-out is stalled`.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraddelayedmessageslate
      - alert: NaradFanoutDroppedRecords
        expr: |
          sum by (job, parent, child) (increase(narad_fanout_child_dropped_messages[10m]) > 0
          or (narad_fanout_child_dropped_messages > 0 unless narad_fanout_child_dropped_messages offset 10m)
          or (narad_fanout_child_dropped_messages > 0 and on (job, instance) changes(process_start_time_seconds[10m]) > 0))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.child }} will never get some records of {{ $labels.parent }}."
          description: >-
            Raise the parent's retention. If the records had not expired, check the parent's disk.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradfanoutdroppedrecords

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
          description: >-
            No message is lost. Search the owner's log for `tiered storage failed`, and run `narad config check` there.
            If the store works, raise tiering.max_uploads or tiering.upload_bytes_per_second.
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naraduploadsbehind
      - alert: NaradStoreRequestsFailing
        expr: sum by (job, instance) (rate(narad_tiering_request_errors_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests of {{ $labels.instance }} to the object store fail."
          description: >-
            Uploads wait, and reads of remote messages get 503. Search the log for `tiered storage failed`.
          # See: [When the store fails](operate/tiering.md#when-the-store-fails)
          runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradstorerequestsfailing
