narad_directory(DEPS pkg/base pkg/env pkg/async internal/model internal/wire internal/peer
    internal/metastore internal/delivery internal/ingress internal/dispatch internal/api
    internal/cluster internal/moves internal/storage
  TEST_DEPS pkg/sim)
