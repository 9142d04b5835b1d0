narad_directory(DEPS pkg/base pkg/env pkg/async pkg/json pkg/seglog pkg/raft internal/model internal/wire
  TEST_DEPS pkg/sim internal/moves)
