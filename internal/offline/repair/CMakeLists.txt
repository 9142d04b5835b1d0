narad_directory(
  DEPS pkg/base pkg/env pkg/sqlite pkg/seglog internal/core/model internal/cluster/raftnode
    internal/cluster/metastore internal/storage/delivery internal/storage/datadir internal/messages/ingress
    internal/offline/salvage
  TEST_DEPS pkg/sim pkg/objstore pkg/objstore/sim internal/offline/fsck internal/testing/nodetest)
