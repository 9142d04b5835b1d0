narad_directory(DEPS pkg/base pkg/seglog pkg/objstore internal/model TEST_DEPS pkg/sim)
