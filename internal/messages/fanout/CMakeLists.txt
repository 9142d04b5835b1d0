narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog pkg/metrics pkg/reasons internal/core/model
    internal/core/wire internal/cluster/metastore internal/cluster/peer internal/cluster/membership
    internal/storage/fanout_cursors internal/storage/partitions internal/messages/dispatch
    internal/messages/interface
  TEST_DEPS pkg/sim)
