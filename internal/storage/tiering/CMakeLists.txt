narad_directory(
  DEPS pkg/base pkg/json pkg/async pkg/seglog pkg/metrics pkg/objstore internal/core/model internal/cluster/metastore
    internal/storage/partition_log internal/storage/transfer internal/storage/partitions
    internal/storage/tiering/format)
