narad_directory(DEPS internal/node pkg/sim TEST_DEPS pkg/objstore/sim)
