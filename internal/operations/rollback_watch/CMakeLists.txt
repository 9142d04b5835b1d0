narad_directory(
  DEPS pkg/seglog internal/cluster/metastore internal/messages/ingress internal/core/wire internal/cluster/peer internal/cluster/membership
    internal/storage/partitions)
