narad_directory(
  DEPS pkg/base pkg/reasons pkg/async internal/core/model
  EXT asio
  TEST_DEPS pkg/env/real pkg/sim internal/messages/ingress)
