narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/json internal/config pkg/metrics pkg/seglog pkg/raft
    internal/model internal/wire internal/peer internal/metastore internal/partition
    internal/delivery internal/ingress internal/dispatch internal/security internal/api
    internal/raftnode internal/cluster internal/moves internal/moves/host
    internal/datadir internal/storage internal/broker internal/fanout internal/deadletter internal/quarantine internal/plans
    internal/metrics internal/backlog internal/monitor internal/admin internal/restore
  EXT json
  TEST_DEPS pkg/sim)
