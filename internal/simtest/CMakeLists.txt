narad_directory(DEPS pkg/base pkg/env pkg/async pkg/sim internal/config pkg/json pkg/seglog pkg/sqlite internal/model
    internal/metastore internal/partition internal/delivery internal/ingress internal/dispatch
    internal/api internal/cluster internal/moves internal/node internal/fsck internal/salvage
    internal/recovery internal/plans internal/fanout
  OPTIMISED_TESTS TEST_TIMEOUT 600 TEST_LABELS sim)
