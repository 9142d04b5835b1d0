narad_directory(DEPS pkg/base cmd/narad/e2e TEST_DEPS pkg/seglog pkg/env/real pkg/http internal/config)
