narad_directory(
  DEPS pkg/base pkg/env pkg/async internal/core/model internal/cluster/metastore internal/messages/ingress internal/core/wire
    internal/cluster/peer internal/cluster/membership internal/storage/datadir internal/placement/moves internal/messages/dispatch
    internal/messages/interface internal/storage/partitions
  TEST_DEPS pkg/sim)
