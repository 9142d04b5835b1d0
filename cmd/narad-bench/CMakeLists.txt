narad_directory(DEPS pkg/base cmd/flags cmd/narad/e2e EXT json
  TEST_DEPS internal/core/model internal/storage/delivery internal/storage/partition_log)
