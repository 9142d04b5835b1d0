narad_directory(DEPS pkg/base cmd/narad/e2e TEST_DEPS pkg/env/real pkg/seglog TEST_EXT json)
