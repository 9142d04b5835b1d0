narad_directory(DEPS pkg/base pkg/env pkg/async pkg/metrics pkg/seglog internal/core/model internal/core/wire
    internal/cluster/peer internal/cluster/metastore internal/messages/dispatch internal/cluster/membership internal/storage/partitions
    internal/storage/fanout_cursors
  TEST_DEPS pkg/sim)
