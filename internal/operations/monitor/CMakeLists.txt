narad_directory(
  DEPS pkg/base pkg/async pkg/metrics internal/core/metrics internal/cluster/metastore internal/messages/ingress
    internal/core/wire internal/cluster/peer internal/cluster/membership internal/storage/datadir internal/messages/dispatch
    internal/security internal/storage/partitions internal/messages/broker internal/placement/moves/host internal/messages/backlog
    internal/replication/replicas
  TEST_DEPS pkg/sim)
