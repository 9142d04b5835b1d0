narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/raft internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer
  TEST_DEPS pkg/sim internal/placement/planner internal/placement/balancer
  SWEEPS ClusterSim.RandomFaults*)
