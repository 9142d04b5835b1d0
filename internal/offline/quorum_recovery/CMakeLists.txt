narad_directory(
  DEPS pkg/base pkg/env pkg/sqlite pkg/raft internal/cluster/raftnode internal/cluster/metastore
    internal/storage/datadir
  TEST_DEPS pkg/sim internal/testing/nodetest
  SWEEPS Quorum.CrashAtAnyDiskCall*)
