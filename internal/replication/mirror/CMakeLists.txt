narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/metrics internal/model internal/metastore
    internal/ingress internal/wire internal/peer internal/dispatch
  TEST_DEPS pkg/sim)
