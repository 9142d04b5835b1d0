narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/storage/partition
  TEST_DEPS pkg/sim)
