narad_directory(DEPS pkg/base pkg/seglog pkg/objstore internal/core/model TEST_DEPS pkg/sim)
