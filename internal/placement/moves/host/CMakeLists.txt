narad_directory(
  DEPS pkg/base pkg/json pkg/async pkg/seglog pkg/http pkg/metrics internal/core/config
    internal/cluster/metastore internal/storage/partition internal/core/wire internal/cluster/peer internal/storage/datadir
    internal/storage/fanout_cursors internal/storage/transfer internal/placement/moves internal/storage/partitions
  TEST_DEPS pkg/sim internal/core/metrics internal/storage/delivery internal/messages/broker)
