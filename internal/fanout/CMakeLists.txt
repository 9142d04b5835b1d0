narad_directory(DEPS pkg/base pkg/env pkg/async pkg/http pkg/metrics pkg/seglog internal/model
    internal/wire internal/peer internal/metastore internal/partition internal/dispatch
    internal/cluster internal/moves internal/datadir internal/storage
  TEST_DEPS pkg/sim)
