narad_directory(DEPS pkg/base pkg/env pkg/async internal/model internal/wire internal/peer internal/ingress
    internal/cluster internal/storage internal/moves/host)
