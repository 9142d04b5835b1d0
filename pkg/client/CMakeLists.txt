narad_directory(DEPS pkg/base pkg/reasons pkg/json pkg/env pkg/async pkg/http EXT asio TEST_DEPS pkg/sim)
