narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/metrics pkg/objstore internal/core/wire internal/core/config
    internal/core/metrics internal/cluster/raftnode internal/cluster/metastore internal/cluster/peer
    internal/cluster/membership internal/cluster/links
    internal/security internal/storage/datadir internal/storage/partitions
    internal/storage/tiering internal/operations/store_admin internal/placement/balancer internal/placement/plans internal/placement/moves
    internal/placement/moves/host internal/messages/interface internal/messages/ingress
    internal/messages/dispatch internal/messages/broker internal/messages/fanout internal/messages/deadletter
    internal/messages/queue_admin internal/messages/freeing internal/replication/replicas internal/replication/scrub
    internal/replication/mirror internal/operations/interface internal/operations/quarantine
    internal/operations/rollback_watch internal/operations/admin internal/operations/monitor
    internal/frontend/api internal/frontend/sqs)
