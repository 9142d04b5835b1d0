narad_directory(DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model TEST_DEPS pkg/sim pkg/env/real)
