narad_directory(
  DEPS pkg/base pkg/reasons pkg/json pkg/env pkg/async pkg/sim pkg/sqlite pkg/seglog pkg/http pkg/objstore/sim internal/core/model
    internal/core/wire internal/core/config internal/cluster/metastore internal/storage/datadir
    internal/storage/fanout_cursors internal/storage/transfer internal/storage/partitions
    internal/storage/tiering/format internal/placement/planner internal/placement/plans
    internal/placement/moves internal/placement/moves/host internal/messages/ingress
    internal/messages/dispatch internal/messages/fanout internal/messages/backlog
    internal/offline/salvage internal/offline/fsck
    internal/offline/quorum_recovery internal/operations/interface internal/operations/backup
    internal/node
  TEST_LABELS sim
  EXTRA_TESTS CrashPoints.* FoundPlans.* MovesWorld.FaultsAtItsSteps* All/Planted* *World.UnderRandomFaults*
    MembersWorld.PlannerLeftToItself*
  TEST_TIMEOUT 600
  OPTIMISED_TESTS)
