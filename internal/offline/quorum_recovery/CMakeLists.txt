narad_directory(
  DEPS pkg/base pkg/env pkg/raft pkg/sqlite internal/core/model internal/cluster/raftnode internal/cluster/metastore
    internal/storage/datadir
  TEST_DEPS pkg/sim internal/testing/nodetest)
