narad_directory(DEPS pkg/base pkg/env EXT sqlite3 TEST_DEPS pkg/sim TEST_TIMEOUT 300
  SWEEPS GenerationStoreCrash.Every*)
