narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/seglog internal/core/model internal/core/wire
    internal/cluster/metastore internal/storage/partition internal/storage/delivery internal/storage/datadir
  TEST_DEPS pkg/sim internal/messages/broker internal/cluster/membership internal/placement/moves/host)
