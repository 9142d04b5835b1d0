narad_directory(
  DEPS pkg/seglog internal/metastore internal/ingress internal/wire internal/peer internal/cluster
    internal/storage)
