narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/cluster/metastore
    internal/storage/partition_log internal/storage/delivery internal/storage/datadir internal/storage/deduplication
  TEST_DEPS pkg/sim internal/cluster/membership internal/placement/moves/host internal/messages/broker)
