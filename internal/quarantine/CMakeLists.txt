narad_directory(DEPS pkg/base pkg/env pkg/async pkg/seglog internal/model internal/wire
  internal/metastore internal/datadir internal/dispatch internal/moves internal/moves/host
  internal/partition internal/salvage
  TEST_DEPS pkg/sim pkg/objstore/sim internal/nodetest internal/tiering/format)
