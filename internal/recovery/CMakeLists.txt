narad_directory(
  DEPS pkg/base pkg/env pkg/raft pkg/sqlite internal/model internal/raftnode internal/metastore
    internal/datadir
  TEST_DEPS pkg/sim internal/nodetest)
