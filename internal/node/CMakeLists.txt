narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/metrics internal/core/config internal/core/metrics
    internal/cluster/raftnode internal/cluster/metastore internal/messages/ingress internal/core/wire internal/cluster/peer internal/placement/plans
    internal/cluster/membership internal/storage/datadir internal/placement/moves internal/messages/dispatch internal/security
    internal/frontend/api internal/storage/partitions internal/messages/broker internal/placement/moves/host internal/messages/fanout
    internal/messages/deadletter internal/replication/replicas internal/replication/scrub internal/replication/mirror
    internal/operations/quarantine internal/operations/rollback_watch internal/operations/admin internal/operations/monitor internal/storage/tiering
    internal/messages/queue_admin internal/frontend/sqs)
