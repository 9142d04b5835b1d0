narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/seglog internal/core/model internal/core/wire internal/cluster/metastore
    internal/storage/partition_log internal/storage/datadir internal/storage/fanout_cursors
    internal/placement/moves internal/placement/moves/host internal/messages/dispatch internal/offline/salvage
  TEST_DEPS pkg/sim pkg/objstore/sim internal/storage/tiering/format internal/testing/nodetest)
