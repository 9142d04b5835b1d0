narad_directory(DEPS pkg/base pkg/env pkg/async internal/config pkg/metrics pkg/seglog internal/model
    internal/wire internal/peer internal/metastore internal/partition internal/api internal/moves
    internal/datadir internal/storage
  TEST_DEPS pkg/sim internal/metrics internal/broker)
