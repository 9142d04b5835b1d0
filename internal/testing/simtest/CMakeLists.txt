narad_directory(DEPS pkg/base pkg/env pkg/async pkg/sim pkg/json pkg/seglog pkg/sqlite
    internal/core/config internal/core/model internal/core/wire internal/storage/datadir internal/cluster/metastore internal/messages/ingress
    internal/messages/dispatch internal/storage/transfer internal/frontend/api internal/cluster/membership internal/placement/moves internal/placement/moves/host
    internal/node internal/offline/fsck internal/offline/salvage internal/offline/quorum_recovery internal/placement/plans internal/messages/fanout
    internal/storage/fanout_cursors internal/storage/tiering/format pkg/objstore/sim
  OPTIMISED_TESTS TEST_TIMEOUT 600 TEST_LABELS sim
  EXTRA_TESTS CrashPoints.* FoundPlans.* MovesWorld.FaultsAtItsSteps*)
