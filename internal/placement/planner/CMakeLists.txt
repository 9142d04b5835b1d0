narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/raft internal/core/model internal/core/wire internal/cluster/metastore
    internal/placement/spread
  TEST_DEPS pkg/sim internal/cluster/membership)
