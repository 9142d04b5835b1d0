narad_directory(
  DEPS pkg/base pkg/reasons pkg/env pkg/async pkg/seglog internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer internal/storage/delivery internal/storage/partitions internal/messages/interface
  TEST_DEPS pkg/sim)
