narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog pkg/http internal/core/model internal/cluster/metastore
    internal/storage/partition internal/storage/datadir internal/core/wire internal/cluster/peer internal/storage/transfer
    internal/storage/partitions
  TEST_DEPS pkg/sim)
