narad_directory(DEPS pkg/base pkg/env pkg/async pkg/metrics pkg/seglog pkg/objstore internal/model
    internal/wire internal/metastore internal/partition internal/datadir internal/transfer
    internal/storage internal/tiering/format)
