narad_directory(
  DEPS pkg/base pkg/async pkg/seglog pkg/http internal/core/model internal/cluster/metastore internal/core/wire
    internal/cluster/peer internal/placement/plans internal/cluster/membership internal/storage/datadir internal/placement/moves internal/frontend/api
    internal/storage/partitions internal/placement/moves/host internal/operations/quarantine internal/replication/replicas
    internal/replication/scrub)
