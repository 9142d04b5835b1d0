narad_directory(DEPS pkg/base pkg/env pkg/async pkg/metrics pkg/seglog internal/model internal/wire
    internal/peer internal/metastore internal/dispatch internal/cluster internal/storage
    internal/fanout/cursors
  TEST_DEPS pkg/sim)
