narad_directory(
  DEPS pkg/seglog internal/core/model internal/core/wire internal/cluster/metastore internal/cluster/peer
    internal/cluster/membership internal/storage/partitions internal/messages/ingress)
