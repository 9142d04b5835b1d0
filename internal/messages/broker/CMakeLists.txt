narad_directory(
  DEPS pkg/base pkg/json pkg/env pkg/async internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer internal/cluster/membership internal/storage/datadir internal/storage/partitions
    internal/placement/planner internal/messages/interface internal/messages/ingress
    internal/messages/dispatch internal/messages/formats internal/storage/deduplication
    internal/storage/fanout_cursors
  EXT absl
  TEST_DEPS pkg/sim)
