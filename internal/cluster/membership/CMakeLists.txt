narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/raft internal/core/model internal/cluster/metastore internal/core/wire
    internal/cluster/peer internal/placement/spread
  TEST_DEPS pkg/sim)
