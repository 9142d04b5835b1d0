narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/core/wire internal/cluster/metastore
    internal/storage/partition_log internal/storage/delivery internal/storage/datadir
    internal/storage/fanout_cursors internal/storage/transfer internal/storage/partitions
  TEST_DEPS pkg/sim)
