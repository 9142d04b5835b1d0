narad_directory(DEPS pkg/base pkg/env pkg/async pkg/metrics internal/metrics internal/backlog internal/broker
    internal/cluster internal/node)
