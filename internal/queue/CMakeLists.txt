narad_directory(
  DEPS pkg/base pkg/env pkg/async pkg/metrics internal/model internal/metastore internal/ingress
    internal/wire internal/peer internal/dispatch internal/security internal/api internal/broker)
