narad_directory(
  DEPS pkg/base pkg/json pkg/async pkg/seglog pkg/http pkg/metrics internal/config
    internal/metastore internal/partition internal/wire internal/peer internal/datadir
    internal/fanout/cursors internal/transfer internal/moves internal/storage
  TEST_DEPS pkg/sim internal/metrics internal/delivery internal/broker)
