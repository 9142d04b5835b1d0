narad_directory(DEPS pkg/base pkg/env pkg/async pkg/sim pkg/json pkg/seglog pkg/sqlite
    internal/config internal/model internal/wire internal/datadir internal/metastore internal/ingress
    internal/dispatch internal/transfer internal/api internal/cluster internal/moves internal/moves/host
    internal/node internal/fsck internal/salvage internal/recovery internal/plans internal/fanout
    internal/fanout/cursors internal/tiering/format pkg/objstore/sim
  OPTIMISED_TESTS TEST_TIMEOUT 600 TEST_LABELS sim
  EXTRA_TESTS CrashPoints.* FoundPlans.* MovesWorld.FaultsAtItsSteps*)
