narad_directory(DEPS pkg/base pkg/async internal/model EXT asio
  TEST_DEPS pkg/sim pkg/env/real internal/ingress)
