narad_directory(DEPS pkg/base pkg/env pkg/async internal/model EXT asio absl
  TEST_DEPS pkg/sim pkg/env/real)
