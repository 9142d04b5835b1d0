narad_directory(
  DEPS pkg/base pkg/async pkg/http pkg/objstore internal/core/model internal/cluster/metastore internal/cluster/peer
    internal/storage/tiering internal/storage/tiering/format internal/operations/interface)
