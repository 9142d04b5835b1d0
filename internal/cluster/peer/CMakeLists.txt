narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/raft internal/core/wire
  EXT asio
  TEST_DEPS pkg/env/real pkg/sim
  TEST_TIMEOUT 300)
