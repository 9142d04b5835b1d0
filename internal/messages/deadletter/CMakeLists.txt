narad_directory(
  DEPS pkg/base pkg/async pkg/metrics internal/core/model internal/cluster/metastore internal/security
    internal/messages/dispatch internal/messages/broker)
