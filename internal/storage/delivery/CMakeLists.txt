narad_directory(DEPS pkg/base pkg/env pkg/async internal/core/model EXT asio absl
  TEST_DEPS pkg/sim pkg/env/real)
