narad_directory(
  DEPS pkg/base pkg/env pkg/async internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer)
