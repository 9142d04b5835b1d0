narad_directory(
  DEPS pkg/base pkg/json pkg/env pkg/async pkg/seglog pkg/raft internal/core/model
  TEST_DEPS pkg/sim internal/placement/moves)
