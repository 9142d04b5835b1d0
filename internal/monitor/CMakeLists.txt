narad_directory(
  DEPS pkg/base pkg/async pkg/metrics internal/metrics internal/metastore internal/ingress
    internal/wire internal/peer internal/cluster internal/datadir internal/dispatch
    internal/security internal/storage internal/broker internal/moves/host internal/backlog
    internal/replication
  TEST_DEPS pkg/sim)
