narad_directory(
  DEPS pkg/base pkg/env pkg/async internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer internal/cluster/membership internal/storage/datadir internal/storage/partitions
    internal/placement/planner internal/messages/interface internal/messages/ingress
    internal/messages/dispatch internal/storage/deduplication
  EXT absl
  TEST_DEPS pkg/sim)
