narad_directory(
  DEPS pkg/base pkg/env pkg/seglog pkg/sqlite pkg/raft internal/model internal/datadir
    internal/delivery internal/ingress internal/raftnode internal/metastore internal/salvage
  TEST_DEPS pkg/sim pkg/objstore pkg/objstore/sim internal/nodetest internal/fsck)
