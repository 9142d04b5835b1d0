narad_directory(DEPS pkg/sim internal/node TEST_DEPS pkg/objstore/sim
  SWEEPS Bootstrapping.CutAtAnyDiskCall*)
