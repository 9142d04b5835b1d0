narad_directory(DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/cluster/metastore
    internal/core/wire internal/storage/partition internal/storage/delivery internal/storage/datadir internal/storage/transfer internal/storage/fanout_cursors
  TEST_DEPS pkg/sim)
