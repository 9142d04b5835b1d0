narad_directory(
  DEPS pkg/base pkg/env pkg/async internal/model internal/metastore internal/ingress internal/wire
    internal/peer internal/cluster internal/datadir internal/moves internal/dispatch
    internal/broker/interface internal/storage
  TEST_DEPS pkg/sim)
