narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/storage/delivery internal/core/wire
    internal/cluster/peer internal/frontend/api internal/storage/partitions)
