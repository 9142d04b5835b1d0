narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/raft internal/model internal/metastore internal/wire
    internal/peer internal/spread
  TEST_DEPS pkg/sim)
