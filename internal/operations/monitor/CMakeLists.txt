narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/metrics internal/core/wire internal/core/metrics
    internal/cluster/metastore internal/cluster/peer internal/cluster/membership internal/security
    internal/storage/datadir internal/storage/deduplication
    internal/storage/partitions internal/placement/balancer
    internal/placement/moves/host internal/messages/ingress internal/messages/dispatch
    internal/messages/broker internal/messages/backlog internal/replication/replicas
    internal/operations/findings
  TEST_DEPS pkg/sim)
