narad_directory(DEPS pkg/base pkg/env pkg/async pkg/metrics internal/model internal/metastore
    internal/dispatch internal/broker)
