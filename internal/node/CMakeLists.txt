narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/metrics internal/config internal/metrics
    internal/raftnode internal/metastore internal/ingress internal/wire internal/peer internal/plans
    internal/cluster internal/datadir internal/moves internal/dispatch internal/security
    internal/api internal/storage internal/broker internal/moves/host internal/fanout
    internal/deadletter internal/replication internal/replication/repair internal/replication/mirror
    internal/quarantine internal/restore internal/admin internal/monitor internal/tiering
    internal/queue internal/sqs)
