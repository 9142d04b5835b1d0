narad_directory(DEPS pkg/sim internal/node TEST_DEPS pkg/objstore/sim pkg/client internal/operations/backup
  SWEEPS Bootstrapping.CutAtAnyDiskCall* UpgradeWaitCrashes.*)
