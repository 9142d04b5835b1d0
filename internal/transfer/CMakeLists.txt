narad_directory(DEPS pkg/base pkg/env pkg/async pkg/seglog pkg/json internal/model internal/wire
    internal/delivery internal/datadir internal/fanout/cursors
  TEST_DEPS pkg/sim internal/partition)
