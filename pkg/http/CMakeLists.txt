narad_directory(DEPS pkg/base pkg/reasons pkg/env pkg/async EXT asio z zstd TEST_DEPS pkg/env/real pkg/sim)
