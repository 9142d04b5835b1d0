narad_directory(DEPS pkg/base pkg/env pkg/async pkg/metrics pkg/seglog pkg/objstore internal/core/model
    internal/core/wire internal/cluster/metastore internal/storage/partition internal/storage/datadir internal/storage/transfer
    internal/storage/partitions internal/storage/tiering/format)
