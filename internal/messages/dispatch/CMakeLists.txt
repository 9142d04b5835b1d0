narad_directory(DEPS pkg/base pkg/async internal/core/model EXT asio
  TEST_DEPS pkg/sim pkg/env/real internal/messages/ingress)
