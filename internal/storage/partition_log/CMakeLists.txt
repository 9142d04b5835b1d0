narad_directory(DEPS pkg/base pkg/async pkg/seglog internal/core/model EXT absl
  TEST_DEPS pkg/env/real pkg/sim
  SWEEPS PartitionHistory.*)
