narad_directory(
  DEPS pkg/base pkg/async pkg/objstore internal/core/model internal/cluster/metastore
    internal/storage/tiering internal/storage/tiering/format internal/operations/interface)
