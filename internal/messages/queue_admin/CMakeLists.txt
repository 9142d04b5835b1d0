narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/metrics internal/core/model internal/cluster/metastore internal/messages/ingress
    internal/core/wire internal/cluster/peer internal/messages/dispatch internal/security internal/frontend/api internal/messages/broker)
