narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/seglog pkg/raft internal/core/model internal/core/wire
  TEST_DEPS pkg/sim internal/placement/moves)
