narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/http pkg/metrics internal/core/model internal/cluster/metastore
    internal/messages/ingress internal/core/wire internal/cluster/peer internal/messages/dispatch
  TEST_DEPS pkg/sim)
