narad_directory(DEPS pkg/base pkg/json EXT re2 TEST_DEPS pkg/sim)
