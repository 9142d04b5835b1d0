narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog pkg/http internal/model internal/metastore
    internal/partition internal/datadir internal/wire internal/peer internal/transfer
    internal/storage
  TEST_DEPS pkg/sim)
