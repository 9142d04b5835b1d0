narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/sim internal/core/model
  EXT asio absl
  TEST_DEPS pkg/env/real)
