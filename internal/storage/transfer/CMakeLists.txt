narad_directory(DEPS pkg/base pkg/env pkg/async pkg/seglog pkg/json internal/core/wire internal/storage/partition
  TEST_DEPS pkg/sim)
