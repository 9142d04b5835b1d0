narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer internal/storage/transfer internal/storage/partitions
    internal/storage/fanout_cursors internal/replication/replicas
  TEST_DEPS pkg/sim)
