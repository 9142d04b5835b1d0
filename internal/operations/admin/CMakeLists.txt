narad_directory(
  DEPS pkg/base pkg/reasons pkg/async pkg/seglog pkg/http internal/core/model internal/core/wire
    internal/cluster/metastore internal/cluster/peer internal/storage/datadir internal/storage/partitions
    internal/placement/planner internal/placement/balancer internal/placement/plans internal/placement/moves
    internal/placement/moves/host internal/replication/replicas internal/replication/scrub
    internal/operations/interface internal/operations/quarantine)
