narad_directory(DEPS pkg/base pkg/env pkg/async pkg/seglog internal/model internal/metastore
    internal/wire internal/partition internal/delivery internal/datadir internal/transfer internal/fanout/cursors
  TEST_DEPS pkg/sim)
