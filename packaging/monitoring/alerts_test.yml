# Fires each alert of alerts.yml, and checks that no other fires with it:
#   promtool test rules packaging/monitoring/alerts_test.yml
# A case marked "by topic" has the series of a node with metrics.per_partition=false.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: NaradNodeDown
    interval: 1m
    input_series:
      - {series: 'up{job="narad",instance="n1"}', values: 0x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradNodeDown",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradMetricsStale
    interval: 1m
    input_series:
      - {series: 'narad_poller_last_success_timestamp_seconds{job="narad",instance="n1",loop="backlog"}', values: 60x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 13m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMetricsStale",alertstate="firing",severity="warning",job="narad",instance="n1",loop="backlog"}', value: 1}
  - name: NaradServerErrors
    interval: 1m
    input_series:
      - {series: 'narad_http_requests_total{job="narad",instance="n1",route="POST /v1/topics",method="POST",status="503"}', values: 0+10x20}
      - {series: 'narad_http_requests_total{job="narad",instance="n1",route="POST /v1/topics",method="POST",status="201"}', values: 0+90x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradServerErrors",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradConsumersBehind
    interval: 1m
    input_series:
      - {series: 'narad_oldest_unconsumed_message_age_seconds{job="narad",instance="n1",topic="orders",partition="0"}', values: 901+60x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradConsumersBehind",alertstate="firing",severity="warning",job="narad",topic="orders"}', value: 1}
  - name: NaradConsumersBehind by topic
    interval: 1m
    input_series:
      - {series: 'narad_oldest_unconsumed_message_age_seconds{job="narad",instance="n1",topic="orders"}', values: 901+60x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradConsumersBehind",alertstate="firing",severity="warning",job="narad",topic="orders"}', value: 1}
  - name: NaradNoConsumers
    interval: 1m
    input_series:
      - {series: 'narad_ready_messages{job="narad",instance="n1",topic="orders"}', values: 3x10}
      - {series: 'narad_ready_messages{job="narad",instance="n1",topic="empty"}', values: 0x10}
      - {series: 'narad_ready_messages{job="narad",instance="n1",topic="polled"}', values: 3x10}
      - {series: 'narad_consumers{job="narad",instance="n2",topic="polled"}', values: 1x10}
      - {series: 'narad_ready_messages{job="narad",instance="n1",topic="paused"}', values: 3x10}
      - {series: 'narad_ready_messages{job="narad",instance="n1",topic="slow"}', values: 3x10}
      - {series: 'narad_leased_messages{job="narad",instance="n2",topic="slow"}', values: 1x10}
      - {series: 'narad_topic_paused{job="narad",instance="n1",topic="paused"}', values: 1x10}
      - {series: 'narad_ready_messages{job="narad",instance="n1",topic="failed"}', values: 3x10}
      - {series: 'narad_topic_role{job="narad",instance="n1",topic="failed",role="dead_letter"}', values: 1x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradNoConsumers",alertstate="firing",severity="warning",job="narad",topic="orders"}', value: 1}
  - name: NaradMessagesExpiringSoon
    interval: 1m
    input_series:
      - {series: 'narad_retention_used_ratio{job="narad",instance="n1",topic="orders"}', values: 0.7 0.81 0.82 0.83}
      - {series: 'narad_retention_used_ratio{job="narad",instance="n1",topic="audit"}', values: 0.7x3}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMessagesExpiringSoon",alertstate="firing",severity="warning",job="narad",topic="orders"}', value: 1}
  - name: NaradMessagesExpiredUnacked
    interval: 1m
    input_series:
      - {series: 'narad_consumer_dropped_messages{job="narad",instance="n1",topic="orders",partition="0"}', values: 0 40 40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMessagesExpiredUnacked",alertstate="firing",severity="critical",job="narad",topic="orders"}', value: 1}
  - name: NaradMessagesExpiredUnacked by topic
    interval: 1m
    input_series:
      - {series: 'narad_consumer_dropped_messages{job="narad",instance="n1",topic="orders"}', values: 0 40 40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMessagesExpiredUnacked",alertstate="firing",severity="critical",job="narad",topic="orders"}', value: 1}
  - name: NaradRecordsUnreadable
    interval: 1m
    input_series:
      - {series: 'narad_consumer_corrupt_skipped_total{job="narad",instance="n1",topic="orders",partition="0"}', values: _ _ 3 3}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradRecordsUnreadable",alertstate="firing",severity="critical",job="narad",instance="n1",topic="orders"}', value: 1}
  - name: NaradRecordsUnreadable by topic
    interval: 1m
    input_series:
      - {series: 'narad_consumer_corrupt_skipped_total{job="narad",instance="n1",topic="orders"}', values: _ _ 3 3}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradRecordsUnreadable",alertstate="firing",severity="critical",job="narad",instance="n1",topic="orders"}', value: 1}
  - name: NaradNewDeadLetters once for two nodes
    interval: 1m
    input_series:
      - {series: 'narad_dead_letter_messages_total{job="narad",instance="n1",topic="orders"}', values: 3x20 4x20}
      - {series: 'narad_dead_letter_messages_total{job="narad",instance="n2",topic="orders"}', values: 1x20 9x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradNewDeadLetters",alertstate="firing",severity="warning",job="narad",topic="orders"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 19m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples: []
  - name: NaradNewDeadLetters for the first of a topic
    interval: 1m
    input_series:
      - {series: 'narad_dead_letter_messages_total{job="narad",instance="n1",topic="orders"}', values: _x20 1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 21m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradNewDeadLetters",alertstate="firing",severity="warning",job="narad",topic="orders"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples: []
  - name: NaradNewDeadLetters again after a restart
    interval: 1m
    input_series:
      - {series: 'narad_dead_letter_messages_total{job="narad",instance="n1",topic="orders"}', values: 1x25}
      - {series: 'process_start_time_seconds{job="narad",instance="n1"}', values: 1x20 1260x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradNewDeadLetters",alertstate="firing",severity="warning",job="narad",topic="orders"}', value: 1}
  - name: NaradDeadLettersBlocked
    interval: 1m
    input_series:
      - {series: 'narad_dead_letter_blocked_messages{job="narad",instance="n1",topic="orders"}', values: 2x7}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDeadLettersBlocked",alertstate="firing",severity="warning",job="narad",instance="n1",topic="orders"}', value: 1}
  - name: NaradTopicFull from the first refusal, and for no other reason
    interval: 1m
    input_series:
      - {series: 'narad_produce_rejections_total{job="narad",instance="n1",topic="orders",reason="topic_full"}', values: _x20 1x20}
      - {series: 'narad_produce_rejections_total{job="narad",instance="n2",topic="orders",reason="topic_full"}', values: 3x20 9x20}
      - {series: 'narad_produce_rejections_total{job="narad",instance="n1",topic="mail",reason="topic_full"}', values: _x20 1x20}
      - {series: 'narad_produce_rejections_total{job="narad",instance="n1",topic="logs",reason="schema"}', values: 0+5x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 22m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradTopicFull",alertstate="firing",severity="warning",job="narad",topic="orders"}', value: 1}
          - {labels: 'ALERTS{alertname="NaradTopicFull",alertstate="firing",severity="warning",job="narad",topic="mail"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples: []
  - name: NaradDeduplicationIdsFilling
    interval: 1m
    input_series:
      - {series: 'narad_ordering_memory_limit_bytes{job="narad",instance="n1",use="ids"}', values: 100x3}
      - {series: 'narad_ordering_memory_bytes{job="narad",instance="n1",use="ids"}', values: 79 81 41}
      - {series: 'narad_ordering_copied_ids_bytes{job="narad",instance="n1"}', values: 39 0 41}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDeduplicationIdsFilling",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDeduplicationIdsFilling",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradIngressWalFailed
    interval: 1m
    input_series:
      - {series: 'narad_ingress_wal_failed{job="narad",instance="n1"}', values: 1x3}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradIngressWalFailed",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradDispatchBehind
    interval: 1m
    input_series:
      - {series: 'narad_ingress_dispatch_backlog_records{job="narad",instance="n1"}', values: 7x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDispatchBehind",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradMessagesRerouted
    interval: 1m
    input_series:
      - {series: 'narad_dispatch_rerouted_total{job="narad",instance="n1"}', values: 0 0 5 5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMessagesRerouted",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradDiskAlmostFull
    interval: 1m
    input_series:
      - {series: 'narad_disk_available_bytes{job="narad",instance="n1",path="/var/lib/narad"}', values: 5x10}
      - {series: 'narad_disk_total_bytes{job="narad",instance="n1",path="/var/lib/narad"}', values: 100x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDiskAlmostFull",alertstate="firing",severity="warning",job="narad",instance="n1",path="/var/lib/narad"}', value: 1}
  - name: NaradDiskFault
    interval: 1m
    input_series:
      - {series: 'narad_disk_fault{job="narad",instance="n1",path="/mnt/a",fault="nearly_full"}', values: 1x5}
      - {series: 'narad_disk_fault{job="narad",instance="n1",path="/mnt/b",fault="read_only"}', values: 1x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDiskFault",alertstate="firing",severity="critical",job="narad",instance="n1",path="/mnt/b",fault="read_only"}', value: 1}
  - name: NaradDiskSlow
    interval: 1m
    input_series:
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",partition="0",le="0.5"}', values: 0+50x20}
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",partition="0",le="1"}', values: 0+100x20}
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",partition="0",le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDiskSlow",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradDiskSlow by topic
    interval: 1m
    input_series:
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",le="0.5"}', values: 0+50x20}
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",le="1"}', values: 0+100x20}
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDiskSlow",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradMostSyncsSlow
    interval: 15s
    input_series:
      - {series: 'narad_disk_slow_seconds{job="narad",instance="n1",path="/data/topics"}', values: 0+15x4}
      - {series: 'narad_disk_slow_seconds{job="narad",instance="n2",path="/data/topics"}', values: 0 10 0 10 0}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMostSyncsSlow",alertstate="firing",severity="warning",job="narad",instance="n1",path="/data/topics"}', value: 1}
  - name: NaradPartitionsRefuseCommits
    interval: 1m
    input_series:
      - {series: 'narad_partitions_latched{job="narad",instance="n1"}', values: 1x3}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradPartitionsRefuseCommits",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradDataMissing
    interval: 1m
    input_series:
      - {series: 'narad_disks_missing{job="narad",instance="n1"}', values: 0x5}
      - {series: 'narad_partitions_data_missing{job="narad",instance="n1"}', values: 2x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDataMissing",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradCopiesQuarantined
    interval: 1m
    input_series:
      - {series: 'narad_quarantined_copies{job="narad",instance="n1"}', values: 1x7}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradCopiesQuarantined",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradOrphanDirectories
    interval: 1m
    input_series:
      - {series: 'narad_orphan_topic_dirs{job="narad",instance="n1"}', values: 1x62}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 61m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradOrphanDirectories",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradClockUntrusted
    interval: 1m
    input_series:
      - {series: 'narad_clock_trusted{job="narad",instance="n1"}', values: 0x7}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradClockUntrusted",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradNoLeader
    interval: 1m
    input_series:
      - {series: 'narad_raft_has_leader{job="narad",instance="n1"}', values: 0x3}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradNoLeader",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradLeaderUnstable
    interval: 1m
    input_series:
      - {series: 'narad_raft_leader_changes_total{job="narad",instance="n1"}', values: 1+1x15}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradLeaderUnstable",alertstate="firing",severity="warning",job="narad"}', value: 1}
  - name: NaradMemberDead
    interval: 1m
    input_series:
      - {series: 'narad_cluster_members{job="narad",instance="n1",status="dead"}', values: 1x5 2x2}
    alert_rule_test:
      - alertname: NaradMemberDead
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: narad}
            exp_annotations:
              summary: 1 member of the cluster is dead.
              description: Find them with `narad cluster members`, and start them with their disks.
              runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmemberdead
      - alertname: NaradMemberDead
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, job: narad}
            exp_annotations:
              summary: 2 members of the cluster are dead.
              description: Find them with `narad cluster members`, and start them with their disks.
              runbook_url: file:///usr/share/doc/narad/docs/alerts.md#naradmemberdead
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMemberDead",alertstate="firing",severity="critical",job="narad"}', value: 1}
  - name: NaradHeartbeatsFailing
    interval: 1m
    input_series:
      - {series: 'narad_member_heartbeat_failures{job="narad",instance="n1"}', values: 9x4}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradHeartbeatsFailing",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradMetastoreStopped
    interval: 1m
    input_series:
      - {series: 'narad_metastore_apply_stopped{job="narad",instance="n1"}', values: 1x2}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMetastoreStopped",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradMetastoreStalled
    interval: 1m
    input_series:
      - {series: 'narad_metastore_apply_stalled{job="narad",instance="n1"}', values: 1x4}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMetastoreStalled",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradMetastoreLarge
    interval: 1m
    input_series:
      - {series: 'narad_metastore_fsm_bytes{job="narad",instance="n1"}', values: 2000000000x17}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 16m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMetastoreLarge",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'narad_raft_tls_cert_not_after_seconds{job="narad",instance="n1",kind="leaf"}', values: 864000x2}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradCertificateExpiring",alertstate="firing",severity="warning",job="narad",instance="n1",kind="leaf"}', value: 1}
  - name: NaradHttpsCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'narad_http_tls_cert_not_after_seconds{job="narad",instance="n1",kind="leaf"}', values: 864000x2}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradHttpsCertificateExpiring",alertstate="firing",severity="warning",job="narad",instance="n1",kind="leaf"}', value: 1}
  - name: NaradPartitionsUnderReplicated
    interval: 1m
    input_series:
      - {series: 'narad_partitions_under_replicated{job="narad",instance="n1"}', values: 1x17}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 16m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradPartitionsUnderReplicated",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradPartitionsUnderReplicated, which stays silent if the copies are made in time
    interval: 1m
    input_series:
      - {series: 'narad_partitions_under_replicated{job="narad",instance="n1"}', values: 1x14 0x2}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[17m])
        eval_time: 17m
        exp_samples: []
  - name: NaradCommitsWait
    interval: 1m
    input_series:
      - {series: 'narad_partitions_waiting_for_replicas{job="narad",instance="n1"}', values: 1x4}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradCommitsWait",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradPartitionsOffline
    interval: 1m
    input_series:
      - {series: 'narad_partitions_offline{job="narad",instance="n1"}', values: 1x4}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradPartitionsOffline",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradMoveBlocked
    interval: 1m
    input_series:
      - {series: 'narad_moves_blocked{job="narad",instance="n1",reason="source_dead"}', values: 1x12}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMoveBlocked",alertstate="firing",severity="warning",job="narad",instance="n1",reason="source_dead"}', value: 1}
  - name: NaradMoveStalled
    interval: 1m
    input_series:
      - {series: 'narad_moves_inflight{job="narad",instance="n1"}', values: 1x40}
      - {series: 'narad_moves_bytes_total{job="narad",instance="n1"}', values: 500x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMoveStalled",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradPartitionForcePromoted
    interval: 1m
    input_series:
      - {series: 'narad_moves_total{job="narad",instance="n1",outcome="force_promoted"}', values: _ _ 1 1}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradPartitionForcePromoted",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradDecommissionBlocked
    interval: 1m
    input_series:
      - {series: 'narad_decommission_blocked{job="narad",instance="n1",node="n3",reason="owner_dead"}', values: 1x65}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 61m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDecommissionBlocked",alertstate="firing",severity="warning",job="narad",node="n3"}', value: 1}
  - name: NaradDecommissionBlocked while data moves only for a reason that needs an operator
    interval: 1m
    input_series:
      - {series: 'narad_decommission_blocked{job="narad",instance="n1",node="n1",reason="move_budget_full"}', values: 1x200}
      - {series: 'narad_decommission_blocked{job="narad",instance="n1",node="n1",reason="leader_transfer"}', values: 1x200}
      - {series: 'narad_decommission_blocked{job="narad",instance="n1",node="n3",reason="below_min_voters"}', values: 1x120 0x80}
      - {series: 'narad_moves_bytes_total{job="narad",instance="n2"}', values: 0+1000x120 120000x80}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 120m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDecommissionBlocked",alertstate="firing",severity="warning",job="narad",node="n3"}', value: 1}
      # The moves stopped copying after two hours.
      - expr: ALERTS{alertstate="firing"}
        eval_time: 195m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDecommissionBlocked",alertstate="firing",severity="warning",job="narad",node="n1"}', value: 1}
  - name: NaradFanoutBehind
    interval: 1m
    input_series:
      - {series: 'narad_fanout_lag_messages{job="narad",instance="n1",parent="orders",child="audit",partition="0"}', values: 20000x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradFanoutBehind",alertstate="firing",severity="warning",job="narad",parent="orders",child="audit"}', value: 1}
  - name: NaradFanoutBehind by topic
    interval: 1m
    input_series:
      - {series: 'narad_fanout_lag_messages{job="narad",instance="n1",parent="orders",child="audit"}', values: 20000x10}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradFanoutBehind",alertstate="firing",severity="warning",job="narad",parent="orders",child="audit"}', value: 1}
  - name: NaradDelayedMessagesLate
    interval: 1m
    input_series:
      - {series: 'narad_fanout_due_lag_seconds{job="narad",instance="n1",parent="orders",child="audit",partition="0"}', values: 60+60x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDelayedMessagesLate",alertstate="firing",severity="warning",job="narad",parent="orders",child="audit"}', value: 1}
  - name: NaradDelayedMessagesLate by topic
    interval: 1m
    input_series:
      - {series: 'narad_fanout_due_lag_seconds{job="narad",instance="n1",parent="orders",child="audit"}', values: 60+60x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDelayedMessagesLate",alertstate="firing",severity="warning",job="narad",parent="orders",child="audit"}', value: 1}
  - name: NaradFanoutDroppedRecords
    interval: 1m
    input_series:
      - {series: 'narad_fanout_child_dropped_messages{job="narad",instance="n1",parent="orders",child="audit"}', values: 4x15 9 9}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 17m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradFanoutDroppedRecords",alertstate="firing",severity="critical",job="narad",parent="orders",child="audit"}', value: 1}
  - name: NaradEventLoopStalled
    interval: 1m
    input_series:
      - {series: 'narad_event_loop_longest_pause_seconds{job="narad",instance="n1",loop="io"}', values: 0 3 3 0 0}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradEventLoopStalled",alertstate="firing",severity="warning",job="narad",instance="n1",loop="io"}', value: 1}
  - name: NaradMessagesExpiredUnacked under a running consumer
    interval: 1m
    input_series:
      - {series: 'narad_consumer_dropped_messages{job="narad",instance="n1",topic="orders"}', values: 0x25}
      - {series: 'narad_consumer_expired_messages_total{job="narad",instance="n1",topic="orders"}', values: 5x20 45x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMessagesExpiredUnacked",alertstate="firing",severity="critical",job="narad",topic="orders"}', value: 1}
  - name: NaradMessagesExpiredUnacked in a new series
    interval: 1m
    input_series:
      - {series: 'narad_consumer_expired_messages_total{job="narad",instance="n1",topic="orders"}', values: _ _ 40 40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMessagesExpiredUnacked",alertstate="firing",severity="critical",job="narad",topic="orders"}', value: 1}
  - name: NaradDataLost
    interval: 1m
    input_series:
      - {series: 'narad_data_loss_events_total{job="narad",instance="n1",kind="restore"}', values: 0x20 1x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDataLost",alertstate="firing",severity="critical",job="narad",instance="n1",kind="restore"}', value: 1}
  - name: NaradDataLost again after a restart
    interval: 1m
    input_series:
      - {series: 'narad_data_loss_events_total{job="narad",instance="n1",kind="ingress_wal"}', values: 1x25}
      - {series: 'process_start_time_seconds{job="narad",instance="n1"}', values: 1x20 1260x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDataLost",alertstate="firing",severity="critical",job="narad",instance="n1",kind="ingress_wal"}', value: 1}
  - name: NaradRecordsUnreadable again after a restart
    interval: 1m
    input_series:
      - {series: 'narad_consumer_corrupt_skipped_total{job="narad",instance="n1",topic="orders"}', values: 1x25}
      - {series: 'process_start_time_seconds{job="narad",instance="n1"}', values: 1x20 1260x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradRecordsUnreadable",alertstate="firing",severity="critical",job="narad",instance="n1",topic="orders"}', value: 1}
  - name: NaradPartitionForcePromoted again after a restart
    interval: 1m
    input_series:
      - {series: 'narad_moves_total{job="narad",instance="n1",outcome="force_promoted"}', values: 1x25}
      - {series: 'process_start_time_seconds{job="narad",instance="n1"}', values: 1x20 1260x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradPartitionForcePromoted",alertstate="firing",severity="critical",job="narad",instance="n1"}', value: 1}
  - name: NaradFanoutDroppedRecords again after a restart
    interval: 1m
    input_series:
      - {series: 'narad_fanout_child_dropped_messages{job="narad",instance="n1",parent="orders",child="audit"}', values: 1x25}
      - {series: 'process_start_time_seconds{job="narad",instance="n1"}', values: 1x20 1260x5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 23m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradFanoutDroppedRecords",alertstate="firing",severity="critical",job="narad",parent="orders",child="audit"}', value: 1}
  - name: NaradMessagesRerouted before the first scrape
    interval: 1m
    input_series:
      - {series: 'narad_dispatch_rerouted_total{job="narad",instance="n1"}', values: _ _ 5 5}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradMessagesRerouted",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradDispatchBehind while messages trickle in
    interval: 1m
    input_series:
      - {series: 'narad_ingress_dispatch_backlog_records{job="narad",instance="n1"}', values: 5+1x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDispatchBehind",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradDiskSlow for the ingress WAL
    interval: 1m
    input_series:
      - {series: 'narad_ingress_append_duration_seconds_bucket{job="narad",instance="n1",le="0.5"}', values: 0+50x20}
      - {series: 'narad_ingress_append_duration_seconds_bucket{job="narad",instance="n1",le="1"}', values: 0+100x20}
      - {series: 'narad_ingress_append_duration_seconds_bucket{job="narad",instance="n1",le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDiskSlow",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradDiskSlow for the Raft log
    interval: 1m
    input_series:
      - {series: 'narad_raft_append_duration_seconds_bucket{job="narad",instance="n1",le="0.5"}', values: 0+50x20}
      - {series: 'narad_raft_append_duration_seconds_bucket{job="narad",instance="n1",le="1"}', values: 0+100x20}
      - {series: 'narad_raft_append_duration_seconds_bucket{job="narad",instance="n1",le="+Inf"}', values: 0+100x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradDiskSlow",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: NaradUploadsBehind
    interval: 1m
    input_series:
      - {series: 'narad_tiering_upload_lag_seconds{job="narad",instance="n1",topic="events",partition="0"}', values: 1000+60x40}
      - {series: 'narad_tiering_upload_lag_bytes{job="narad",instance="n1",topic="events",partition="0"}', values: 5000x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradUploadsBehind",alertstate="firing",severity="warning",job="narad",topic="events"}', value: 1}
  - name: NaradUploadsBehind, by topic
    interval: 1m
    input_series:
      - {series: 'narad_tiering_upload_lag_seconds{job="narad",instance="n1",topic="events"}', values: 1000+60x40}
      - {series: 'narad_tiering_upload_lag_bytes{job="narad",instance="n1",topic="events"}', values: 5000+100x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradUploadsBehind",alertstate="firing",severity="warning",job="narad",topic="events"}', value: 1}
  - name: uploads that catch up fire nothing
    interval: 1m
    input_series:
      - {series: 'narad_tiering_upload_lag_seconds{job="narad",instance="n1",topic="events",partition="0"}', values: 1000+60x40}
      - {series: 'narad_tiering_upload_lag_bytes{job="narad",instance="n1",topic="events",partition="0"}', values: 5000-100x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples: []
  - name: NaradStoreRequestsFailing
    interval: 1m
    input_series:
      - {series: 'narad_tiering_request_errors_total{job="narad",instance="n1",request="put"}', values: 0+2x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="NaradStoreRequestsFailing",alertstate="firing",severity="warning",job="narad",instance="n1"}', value: 1}
  - name: one failed request to the store fires nothing
    interval: 1m
    input_series:
      - {series: 'narad_tiering_request_errors_total{job="narad",instance="n1",request="put"}', values: 0x5 1x15}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: []
  - name: a healthy cluster
    interval: 1m
    input_series:
      - {series: 'up{job="narad",instance="n1"}', values: 1x90}
      - {series: 'narad_poller_last_success_timestamp_seconds{job="narad",instance="n1",loop="backlog"}', values: 0+60x90}
      - {series: 'narad_http_requests_total{job="narad",instance="n1",route="POST /v1/topics",method="POST",status="503"}', values: 0+1x90}
      - {series: 'narad_http_requests_total{job="narad",instance="n1",route="POST /v1/topics",method="POST",status="201"}', values: 0+99x90}
      - {series: 'narad_oldest_unconsumed_message_age_seconds{job="narad",instance="n1",topic="orders",partition="0"}', values: 30x90}
      - {series: 'narad_consumer_dropped_messages{job="narad",instance="n1",topic="orders",partition="0"}', values: 0x90}
      - {series: 'narad_consumer_corrupt_skipped_total{job="narad",instance="n1",topic="orders",partition="0"}', values: 3x90}
      - {series: 'narad_dead_letter_blocked_messages{job="narad",instance="n1",topic="orders"}', values: 0x90}
      - {series: 'narad_ingress_wal_failed{job="narad",instance="n1"}', values: 0x90}
      - {series: 'narad_ingress_dispatch_backlog_records{job="narad",instance="n1"}', values: 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2 5+1x2}
      - {series: 'process_start_time_seconds{job="narad",instance="n1"}', values: 1x90}
      - {series: 'narad_event_loop_longest_pause_seconds{job="narad",instance="n1",loop="broker"}', values: 0.2x90}
      - {series: 'narad_consumer_expired_messages_total{job="narad",instance="n1",topic="orders"}', values: 40x90}
      - {series: 'narad_data_loss_events_total{job="narad",instance="n1",kind="restore"}', values: 1x90}
      - {series: 'narad_dispatch_rerouted_total{job="narad",instance="n1"}', values: 5x90}
      - {series: 'narad_disk_available_bytes{job="narad",instance="n1",path="/var/lib/narad"}', values: 50x90}
      - {series: 'narad_disk_total_bytes{job="narad",instance="n1",path="/var/lib/narad"}', values: 100x90}
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",partition="0",le="0.5"}', values: 0+100x90}
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",partition="0",le="1"}', values: 0+100x90}
      - {series: 'narad_storage_fsync_duration_seconds_bucket{job="narad",instance="n1",topic="orders",partition="0",le="+Inf"}', values: 0+100x90}
      - {series: 'narad_partitions_latched{job="narad",instance="n1"}', values: 0x90}
      - {series: 'narad_disks_missing{job="narad",instance="n1"}', values: 0x90}
      - {series: 'narad_partitions_data_missing{job="narad",instance="n1"}', values: 0x90}
      - {series: 'narad_quarantined_copies{job="narad",instance="n1"}', values: 0x90}
      - {series: 'narad_orphan_topic_dirs{job="narad",instance="n1"}', values: 0x90}
      - {series: 'narad_clock_trusted{job="narad",instance="n1"}', values: 1x90}
      - {series: 'narad_raft_has_leader{job="narad",instance="n1"}', values: 1x90}
      - {series: 'narad_raft_leader_changes_total{job="narad",instance="n1"}', values: 1x40 2x50}
      - {series: 'narad_cluster_members{job="narad",instance="n1",status="dead"}', values: 0x90}
      - {series: 'narad_cluster_members{job="narad",instance="n1",status="alive"}', values: 3x90}
      - {series: 'narad_member_heartbeat_failures{job="narad",instance="n1"}', values: 1x90}
      - {series: 'narad_metastore_apply_stopped{job="narad",instance="n1"}', values: 0x90}
      - {series: 'narad_metastore_apply_stalled{job="narad",instance="n1"}', values: 0x90}
      - {series: 'narad_metastore_fsm_bytes{job="narad",instance="n1"}', values: 1000000x90}
      - {series: 'narad_raft_tls_cert_not_after_seconds{job="narad",instance="n1",kind="leaf"}', values: 8640000x90}
      - {series: 'narad_http_tls_cert_not_after_seconds{job="narad",instance="n1",kind="leaf"}', values: 8640000x90}
      - {series: 'narad_moves_blocked{job="narad",instance="n1",reason="source_dead"}', values: 0x90}
      - {series: 'narad_moves_inflight{job="narad",instance="n1"}', values: 1x90}
      - {series: 'narad_moves_bytes_total{job="narad",instance="n1"}', values: 0+500x90}
      - {series: 'narad_moves_total{job="narad",instance="n1",outcome="completed"}', values: 0+1x90}
      - {series: 'narad_decommission_blocked{job="narad",instance="n1",node="n3",reason="owner_dead"}', values: 1x10 0x80}
      - {series: 'narad_fanout_lag_messages{job="narad",instance="n1",parent="orders",child="audit",partition="0"}', values: 20000x90}
      - {series: 'narad_fanout_due_lag_seconds{job="narad",instance="n1",parent="orders",child="audit",partition="0"}', values: 0x90}
      - {series: 'narad_fanout_child_dropped_messages{job="narad",instance="n1",parent="orders",child="audit"}', values: 4x90}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 80m
        exp_samples: []
