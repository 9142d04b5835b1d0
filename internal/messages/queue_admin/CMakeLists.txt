narad_directory(
  DEPS pkg/base pkg/reasons pkg/env pkg/async pkg/metrics internal/core/model internal/core/wire
    internal/cluster/metastore internal/cluster/peer internal/security internal/messages/interface
    internal/messages/schemas internal/messages/ingress internal/messages/dispatch internal/messages/broker)
