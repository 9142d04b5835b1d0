narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/seglog internal/model internal/wire
    internal/metastore internal/partition internal/delivery internal/datadir
  TEST_DEPS pkg/sim internal/broker internal/cluster internal/moves/host)
