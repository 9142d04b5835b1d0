narad_directory(DEPS pkg/base pkg/env pkg/async pkg/sqlite pkg/raft internal/core/model TEST_DEPS pkg/sim)
