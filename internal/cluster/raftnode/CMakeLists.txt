narad_directory(DEPS pkg/base pkg/env pkg/async pkg/raft pkg/sqlite internal/core/model TEST_DEPS pkg/sim)
