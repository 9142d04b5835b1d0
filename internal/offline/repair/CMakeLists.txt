narad_directory(
  DEPS pkg/base pkg/env pkg/seglog pkg/sqlite pkg/raft internal/core/model internal/storage/datadir
    internal/storage/delivery internal/messages/ingress internal/cluster/raftnode internal/cluster/metastore internal/offline/salvage
  TEST_DEPS pkg/sim pkg/objstore pkg/objstore/sim internal/testing/nodetest internal/offline/fsck)
