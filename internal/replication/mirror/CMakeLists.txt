narad_directory(
  DEPS pkg/base pkg/async pkg/metrics internal/core/model internal/core/wire internal/cluster/metastore
    internal/cluster/peer internal/messages/ingress internal/messages/dispatch
  TEST_DEPS pkg/sim)
