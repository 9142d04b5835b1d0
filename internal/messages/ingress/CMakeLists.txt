narad_directory(DEPS pkg/base pkg/env pkg/async internal/core/model EXT asio TEST_DEPS pkg/env/real pkg/sim)
