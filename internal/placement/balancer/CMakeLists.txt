narad_directory(
  DEPS pkg/base pkg/async internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer internal/cluster/membership internal/placement/planner
  TEST_DEPS pkg/sim
  SWEEPS Balance.ThreeThousand*)
