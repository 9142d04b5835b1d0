narad_directory(DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/core/wire
  internal/cluster/metastore internal/storage/datadir internal/messages/dispatch internal/placement/moves internal/placement/moves/host
  internal/storage/partition internal/offline/salvage
  TEST_DEPS pkg/sim pkg/objstore/sim internal/testing/nodetest internal/storage/tiering/format)
