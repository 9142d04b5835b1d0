narad_directory(DEPS pkg/base pkg/env pkg/async pkg/seglog pkg/json internal/wire internal/partition
  TEST_DEPS pkg/sim)
