narad_directory(DEPS pkg/base pkg/env EXT xxhash zstd TEST_DEPS pkg/sim pkg/env/real
  SWEEPS DamagedByte.AnyOf*)
