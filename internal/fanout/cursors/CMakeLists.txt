narad_directory(DEPS pkg/base pkg/env pkg/json pkg/seglog internal/model internal/metastore internal/wire
  TEST_DEPS pkg/sim)
