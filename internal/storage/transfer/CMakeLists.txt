narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/storage/partition_log
  TEST_DEPS pkg/sim)
