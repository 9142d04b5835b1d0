narad_directory(
  DEPS pkg/base pkg/async internal/core/model
  EXT asio
  TEST_DEPS pkg/env/real pkg/sim internal/messages/ingress)
